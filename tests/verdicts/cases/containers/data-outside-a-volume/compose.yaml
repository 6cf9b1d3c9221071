services:
  web:
    image: box
    command: httpd -f -h /www
    ports: ["8080:80"]
    volumes: [./cgi:/www/cgi-bin]
