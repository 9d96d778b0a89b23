# Berth on this host. Every key is optional; an unknown one is an error. Files in conf.d/*.yaml are read after this one.
# What each key means: docs/configuration.md.

# policy: /etc/berth/policy/promises.cf
# state_dir: /var/lib/berth

# Classes that policy sees on this host beside the ones it finds itself (`berth classes`).
# classes: [rack_a]

# Members of this group may ask the agent everything and order everything without being root: status, and takeover as well.
socket_group: berth
# Members of this one may only look.
# observer_group: adm

# Takes the host down when a guest cannot be stopped any other way. Without it status says so. Its time-out must fit the fleet's
# profile: docs/installation.md, "Watchdog device".
# watchdog: /dev/watchdog
