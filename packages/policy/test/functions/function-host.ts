import { createHash } from "node:crypto";
import type { PolicyWorld } from "../../src/index.ts";
import { evaluate, worldOf } from "../evaluation-support.ts";

export const files = {
  "/f/table": "# name:size\nweb1:2:a\n\ndb1:8\n",
  "/f/numbers": "2\n8\n16\n",
  "/f/shares": "0.5 1.25\n",
  "/f/crlf.csv": 'a,b\r\n"c ""q"", ""r""",d\r\ne\r\n',
  "/f/excel.csv": 'name;size\r\n"a;b";1,5\r\nc;2\r\n',
  "/f/unicode.txt": "name\tsize\na\t1,5\n",
  "/f/stated.csv": "sep=;\r\na,b;c\r\n",
  "/f/one-column.csv": "name\nx;y\n",
  "/f/uneven.csv": "a;b\nx;y;z\n",
  "/f/old-mac.txt": "# note\rweb1:2\rweb2:3\r",
  "/f/classes.csv": "class,name,n\r\nlinux,b,2\r\nany,a,1\r\nnope,c,3\r\n",
  "/f/site.env": "A=1\n# no\nB=\"x y\"\nC='q'\nnothing\nD=\n",
  "/f/data.json": '{"a":1,}',
  "/f/hosts": "h1\nh2\n#gone\nh3\nkvm-01.dc1.example.com\nh5\n",
  "/f/images/base.qcow2": "",
  "/f/images/web.qcow2": "",
  "/f/images/deep/notes.md": "",
  "/f/images/.hidden": "",
  "/f/module": '+from_module\n=size=5\n@names={"a","b"}\n%map={"x":1}\n^context=other\n=z=7\n',
  "/etc/passwd": "root:x:0:0:root:/root:/bin/bash\nweb:x:1000:1001:Web,,,:/srv:/bin/sh\n",
  "/etc/group": "root:x:0:\nstaff:x:50:web\n",
  "/proc/sys/kernel/ostype": "Linux\n",
  "/proc/7/cmdline": "/usr/bin/qemu\0-name\0web1\0",
};

const details = { uid: 0, gid: 50, inode: 3, links: 1, device: 0xfe01, accessedSeconds: 30, changedSeconds: 40 };

const world: Partial<PolicyWorld> = {
  folderNames: (path) => {
    const below = Object.keys(files).filter((file) => file.startsWith(`${path.replace(/\/$/, "")}/`));
    const names = below.map((file) => file.slice(path.replace(/\/$/, "").length + 1).split("/")[0] ?? "");
    return names.length === 0 ? undefined : [...new Set(names)].reverse();
  },
  fileDetails: (path) => {
    if (path === "/f/link") {
      const link = { text: "table", target: "/f/table" };
      return { ...details, sizeBytes: 5, mode: 0o120777, modifiedSeconds: 10, link };
    }
    const isOld = path.endsWith("table");
    return path in files ? { ...details, sizeBytes: 9, mode: 0o100644, modifiedSeconds: isOld ? 10 : 20 } : undefined;
  },
  resolveHost: (name) => (name === "db1" ? "192.0.2.7" : undefined),
  hostOfAddress: (address) => (address === "192.0.2.7" ? "db1" : undefined),
  freeKibibytes: () => 4096,
  digest: (name, of) => {
    const text = "text" in of ? of.text : (files as Readonly<Record<string, string>>)[of.file];
    return text === undefined ? undefined : createHash(name).update(text).digest("hex");
  },
  parseYaml: () => ({ ok: true, value: new Map([["rack", "a7"]]) }),
  secondsAheadOfGmt: () => 3600,
  runCommand: (command, shell, stream) => ({
    ok: command === "/bin/true",
    output: `${shell} ${stream} \n`,
    exitCode: 4,
  }),
};

export function evaluated(promises: string) {
  return evaluate(`bundle agent main { ${promises} }`, files, {
    world: worldOf(files, world),
    options: { allowCommands: true },
  });
}
