name                 = "{name}"
data_dir             = "{data}"
bind_addr            = "{ip}"
disable_update_check = true

server {
  enabled          = true
  bootstrap_expect = 3
  server_join {
    retry_join     = [{peers:"{ip}"}]
    retry_interval = "1s"
  }
}

acl {
  enabled = true
}

consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
