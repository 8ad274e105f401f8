# Three members on one host. They survive the loss of a container, but not of the host.
# The file users/users.json must be readable by user id 1000.
x-settings: &settings
  FENBU_SERVER_CLUSTER: fenbu1:7430,fenbu2:7430,fenbu3:7430
  FENBU_SERVER_USERS: /run/secrets/users/users.json
  FENBU_SERVER_LOG_FORMAT: json

# Many editors replace the file, and a mount of the file alone would keep showing the old one.
x-users: &users ./users:/run/secrets/users:ro

x-member: &member
  build: .
  init: true
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits:
    nofile: 65536

services:
  fenbu1:
    <<: *member
    environment:
      <<: *settings
      FENBU_SERVER_ADDRESS: fenbu1:7430
    ports: ["127.0.0.1:7431:7430", "127.0.0.1:9431:9430"]
    volumes: ["data1:/var/lib/fenbu", *users]
  fenbu2:
    <<: *member
    environment:
      <<: *settings
      FENBU_SERVER_ADDRESS: fenbu2:7430
    ports: ["127.0.0.1:7432:7430", "127.0.0.1:9432:9430"]
    volumes: ["data2:/var/lib/fenbu", *users]
  fenbu3:
    <<: *member
    environment:
      <<: *settings
      FENBU_SERVER_ADDRESS: fenbu3:7430
    ports: ["127.0.0.1:7433:7430", "127.0.0.1:9433:9430"]
    volumes: ["data3:/var/lib/fenbu", *users]

volumes:
  data1:
  data2:
  data3:
