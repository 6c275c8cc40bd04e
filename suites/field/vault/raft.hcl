storage "raft" {
  node_id = "{name}"
  path    = "{data}"
  # The documented value for production.
  performance_multiplier = 1
  {peers(\n  ):retry_join { leader_api_addr = "http://{ip}:8200" }}
}

listener "tcp" {
  address         = "{ip}:8200"
  cluster_address = "{ip}:8201"
  tls_disable     = true
}

api_addr     = "http://{ip}:8200"
cluster_addr = "https://{ip}:8201"
# An ordinary user may not lock memory.
disable_mlock = true
