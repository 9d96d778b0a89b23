import { expect, it } from "vitest";
import { redact, redactJson } from "../src/index.ts";

const token = `berth1-${Buffer.from(JSON.stringify(["shop", "0".repeat(64)])).toString("base64url")}hunter2`;
const texts = [
  "<graphics type='vnc' passwd='hunter2' port='-1'/>",
  '<graphics passwd = "it\'s hunter2"/>',
  "<graphics passwd='hunter2\\'/>",
  String.raw`env_spec => "<graphics passwd=\"hunter2\"/>";`,
  "cut off: <graphics passwd='hunter2",
  "<cookies><cookie name='session'>hunter2</cookie></cookies>",
  "<qemu:env name='DB_PASSWORD' value='hunter2'/>",
  "<initenv name='API_TOKEN'>hunter2</initenv>",
  String.raw`{"UserData": "echo \"x\" hunter2"} and <graphics passwd='hunter2'/>`,
  '{"SecretAccessKey":"hunter2"}',
  "export aws_secret_access_key=hunter2",
  "cloud_password=$6$salt$hunter2",
  "cloud_user_data=hunter2+/==",
  '<seed:user-data>{"users":[{"hashed_passwd":"$6$salt$hunter2"}]}</seed:user-data>',
  "file=/dev/sdb,password=hunter2",
  "/usr/sbin/fence password=hunter2",
  "esx://root:hun@hunter2@vcenter/dc",
  "Invalid URL: http://ann:a/b?c#hunter2@proxy:3128",
  "http://ann@shop.example:hunter2@proxy",
  'socks5://ann:a"hunter2@proxy',
  "http://ann:my dear hunter2@proxy",
  "http://ann:12#hunter2@proxy",
  "http://ann:a@b/hunter2@[::1]",
  "http://:hunter2@proxy",
  "HTTPS_PROXY=ann:hunter2@proxy:3128",
  "https://host/disk?password=hunter2&x=1",
  "fence --password hunter2 --plug 3",
  `berth-fleet-key-1 ${"hunter2".repeat(6)}+/= 0123`,
  "cut off: berth-host-key-1 hunter2hunter2hunter2",
  `berth fleet join ${token}`,
  token,
  "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----",
];

it.each(texts)("hides the secret in %s", (text) => {
  expect(redact(text)).toContain("***");
  expect(redact(text)).not.toContain("hunter2");
  expect(redact(redact(text))).toBe(redact(text));
  expect(JSON.parse(redactJson(JSON.stringify({ nested: [text] })))).toEqual({ nested: [redact(text)] });
});

it("keeps the text around a secret", () => {
  expect(redact("<graphics passwd='a b' port='5900'/>")).toBe("<graphics passwd='***' port='5900'/>");
  expect(redact("http://ann:a/b@proxy:3128/ or ops@example.org")).toBe("http://ann:***@proxy:3128/ or ops@example.org");
  expect(redactJson('{"password":"a","tokens":3}')).toBe('{"password":"***","tokens":3}');
});

it.each([
  "berth token: specify one token, or --all",
  "--passphrase-file FILE",
  "qemu+ssh://root@host:22/system",
  "rbd://mon1:6789,mon2:6789/vms/web@monday",
  "nbd://[2001:db8::1]:10809/web@monday",
  "http://proxy:3128: failed, so tell ops@example.org",
  "<secret type='ceph' uuid='1234'/>",
  "guest secret: started",
  "berth1-prometheus-frontend-01",
  "guest berth1-prometheus-frontend-01 runs on berth1-hypervisor-in-the-second-rack",
  "berth-host-key-1 started",
  "guest/token=7",
  "<source file='/srv/berth1-images-of-the-second-rack/token=7/web.qcow2'/>",
  "/srv/api-key=old/web.qcow2 is missing",
])("leaves %s unchanged", (text) => {
  expect(redact(text)).toBe(text);
});

it("also hides prose that resembles a secret in thorough mode", () => {
  expect(redactJson('["fence","password=hunter2"]', { thorough: true })).toBe('["fence","password=***"]');
  expect(redact("password: hunter2, port: 1", { thorough: true })).toBe("password: ***, port: 1");
  expect(redact("http://ann:12/hunter2@proxy", { thorough: true })).toBe("http://ann:***@proxy");
});
