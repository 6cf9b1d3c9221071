services:
  web:
    image: box
    command: sh -c 'rm -f /fails; mkfifo /fails; httpd -h /www; cat /fails; exit 1'
    volumes: [./cgi:/www/cgi-bin]
