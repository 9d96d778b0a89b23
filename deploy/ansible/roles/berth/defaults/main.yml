# The Debian package, on the machine that runs Ansible (deploy/deb.sh builds it).
berth_package: ""
# A policy file, or a folder with a promises.cf, there; the same for every host. Empty: what lies in /etc/berth/policy stays.
berth_policy: ""
# Keys of /etc/berth/conf.d/ansible.yaml (docs/configuration.md).
berth_config: {}
# The host that founds the fleet and keeps its key.
berth_founder: "{{ ansible_play_hosts_all | first }}"
berth_profile: lan
# Options of `berth fleet join` for this host, such as --witness.
berth_join_options: ""
# firewalld or ufw: open Berth's default ports in that firewall, which must be installed. Empty: no firewall is changed.
berth_firewall: ""
# Add berth-status for the status page and metrics, which have no authentication.
berth_firewall_services: [berth]
# Empty: firewalld's default zone.
berth_firewall_zone: ""
