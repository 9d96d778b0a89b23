<?xml version="1.0" encoding="utf-8"?>
<!-- Installed by Berth's set-up, which enables it in no zone. -->
<service>
  <short>Berth</short>
  <description>Traffic between the hosts of a Berth fleet: peers, lease extensions, joining hosts and live migration.</description>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7946"/>
  <port protocol="tcp" port="7947"/>
  <port protocol="tcp" port="7949"/>
</service>
