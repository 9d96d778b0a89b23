# Shared by all nodes. node.sh writes each node's own settings to conf.d/node.yaml.
# The guests of policy/promises.cf ignore shutdown requests.
shutdown_timeout: 1
# Containers start in seconds, and report the machine's uptime instead of their own.
power_up_wait: 0
