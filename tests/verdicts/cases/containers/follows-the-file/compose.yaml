networks:
  apart:
volumes:
  data:
services:
  other:
    image: box:1
    command: "true"
    networks: [apart]
  web:
    image: box:1
    build: web
    command: httpd -f -p 8000 -h /srv/data
    ports: ["80:8000"]
    volumes: [data:/srv/data]
    tty: true
