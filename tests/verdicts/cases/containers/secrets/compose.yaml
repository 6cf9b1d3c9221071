services:
  web:
    image: box
    command: sh /app/start
    environment:
      PASSWORD: ${PASSWORD:?}
      THREADS:
      TOKEN: $SHELL_TOKEN
    env_file: app.env
    volumes: [./web:/app]
    secrets: [key]
secrets:
  key: { file: key.txt }
