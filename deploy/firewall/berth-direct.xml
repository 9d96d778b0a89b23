<?xml version="1.0" encoding="utf-8"?>
<!-- Installed by Berth's set-up, which enables it in no zone. -->
<service>
  <short>Berth direct migration</short>
  <description>Live migration with moves.direct. It is neither encrypted nor authenticated, so admit a trusted migration network only.</description>
  <port protocol="tcp" port="7950-7965"/>
</service>
