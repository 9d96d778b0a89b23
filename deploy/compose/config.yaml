# Read by every node; node.sh adds conf.d/node.yaml with what differs between them.
# The guests of policy/promises.cf do not listen to a request to power off.
shutdown_timeout: 1
# Containers start in seconds, and their uptime is the machine's.
power_up_wait: 0
