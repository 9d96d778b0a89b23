<?xml version="1.0" encoding="utf-8"?>
<!-- Installed by Berth's set-up, which enables it in no zone. -->
<service>
  <short>Berth status page</short>
  <description>Berth's status page and metrics. They have no authentication, so admit trusted networks only.</description>
  <port protocol="tcp" port="7948"/>
</service>
