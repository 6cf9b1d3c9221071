services:
  proxy:
    image: box
    command: sh /www/cgi-bin/start
    ports: ["8080:80"]
    volumes: [./cgi:/www/cgi-bin:ro]
    depends_on: [api]
    restart: always
  api:
    image: box
    command: httpd -f -h /www
    volumes: [./cgi:/www/cgi-bin:ro, /srv/data]
