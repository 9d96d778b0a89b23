# Berth on this host. Every key is optional; an unknown one is an error. Files in conf.d/*.yaml are read after this one.
# See docs/configuration.md for all keys.

# policy: /etc/berth/policy/promises.cf
# state_dir: /var/lib/berth

# Classes to define on this host, in addition to the detected ones (`berth classes`).
# classes: [rack_a]

# Members of this group may operate guests and hosts without being root. That includes takeovers and reverts.
socket_group: berth
# Members of this group have read-only access.
# observer_group: adm
# operator_group: helpdesk

# Resets the host when a guest cannot be stopped any other way. The default is softdog: see docs/installation.md,
# "Watchdog device". With `none`, guests fail over although a hung host may still run them.
# watchdog: /dev/watchdog
