import socket
import sqlite3

database = sqlite3.connect("orders.db", isolation_level=None)
database.execute("CREATE TABLE IF NOT EXISTS orders (id TEXT)")


def answer(request: str) -> str:
    match request.split():
        case ["place", order]:
            database.execute("INSERT INTO orders VALUES (?)", [order])
            return "ok"
        case ["list"]:
            return " ".join(["ok", *(order for (order,) in database.execute("SELECT id FROM orders"))])
    return "error"


listener = socket.create_server(("0.0.0.0", 8000))
while True:
    try:
        with listener.accept()[0] as connection:
            connection.settimeout(1)
            connection.sendall(f"{answer(connection.makefile().readline())}\n".encode())
    except OSError as error:
        print(error)
