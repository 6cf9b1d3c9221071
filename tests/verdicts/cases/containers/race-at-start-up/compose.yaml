services:
  web:
    image: box
    command: sh -c 'sleep 1; wget -qO /settings settings/edition && exec httpd -f -h /www'
    ports: ["8080:80"]
    volumes: [./cgi:/www/cgi-bin, /srv/data]
    depends_on:
      settings: { condition: service_started }
  settings:
    image: box
    command: httpd -f -h /etc
    healthcheck: { test: wget -qO- localhost/edition }
