# Path of the Debian package on the control node. deploy/deb.sh builds it.
berth_package: ""
# Path of a policy file, or of a directory with a promises.cf, on the control node. All hosts get the same policy.
# Empty: /etc/berth/policy is left unchanged.
berth_policy: ""
# Keys of /etc/berth/conf.d/ansible.yaml (docs/configuration.md).
berth_config: {}
# The host that creates the fleet and keeps the fleet key.
berth_founder: "{{ ansible_play_hosts_all | first }}"
# The timing profile of a new fleet. Empty: Berth's default.
berth_profile: ""
# Options of `berth fleet join` for this host, such as --witness.
berth_join_options: ""
# firewalld or ufw: open Berth's default ports in that firewall, which must be installed. Empty: no firewall is changed.
berth_firewall: ""
# Add berth-status for the status page and metrics, which have no authentication.
berth_firewall_services: [berth]
# Empty: firewalld's default zone.
berth_firewall_zone: ""
