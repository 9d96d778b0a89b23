<?xml version="1.0" encoding="utf-8"?>
<!-- Installed by Berth's set-up, which enables it in no zone. -->
<service>
  <short>Berth DRBD pools</short>
  <description>Replication between the two hosts of a DRBD pool. It is not encrypted, so admit a trusted network only.</description>
  <port protocol="tcp" port="7400-7699"/>
</service>
