services:
  prepare:
    image: box
    command: mkdir /srv/data/new
    volumes: [uploads:/srv/data]
  web:
    image: box
    command: httpd -f -h /www
    ports: ["8080:80"]
    volumes: [./cgi:/www/cgi-bin:ro, uploads:/uploads]
    depends_on: &prepared
      prepare: { condition: service_completed_successfully }
  worker:
    image: box
    command: httpd -f -h /www
    volumes: [./cgi:/www/cgi-bin:ro, uploads:/srv/data]
    depends_on: *prepared
volumes:
  uploads:
