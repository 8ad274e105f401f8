import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startCluster } from '../../coordination/cluster-engine.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { startRealZooKeeper } from '../../interop/real-zookeeper.ts'

const run = promisify(execFile)

/** Where Debian puts the packages of Go and of Java. */
const GO_PACKAGES = '/usr/share/gocode'
const JARS = ['zookeeper', 'zookeeper-jute', 'slf4j-api', 'slf4j-nop', 'commons-cli']
  .map((name) => `/usr/share/java/${name}.jar`)
  .join(':')

const ENGINES = [
  { name: 'fenbu', start: () => startEmbedded() },
  { name: 'three servers of fenbu', start: startCluster },
  { name: 'ZooKeeper', start: () => startRealZooKeeper() },
] as const

const addressOf = ({ url }: { readonly url: string }): string => url.slice(url.indexOf('//') + 2)

describe.each(ENGINES)('third-party clients on $name', ({ start }) => {
  let engine: { readonly url: string; stop(): Promise<void> }

  beforeAll(async () => {
    engine = await start()
  })

  afterAll(() => engine?.stop())

  it('in Go find what they expect', async () => {
    const program = join(import.meta.dirname, '../../interop/go/zookeeper.go')
    const env = { ...process.env, GOPATH: GO_PACKAGES, GO111MODULE: 'off', GOFLAGS: '' }
    const ended = run('go', ['run', program, addressOf(engine)], { env })
    const { stdout } = await ended.catch((error: { stdout: string }) => error)
    expect(stdout).toMatch(/^16 checks passed$/m)
  })

  it("in Java, ZooKeeper's own command line among them, print what they should", async () => {
    const said = await commandLine(
      addressOf(engine),
      SESSION.map(([command]) => command),
    )
    for (const [command, expected] of SESSION) if (expected) expect(said, command).toMatch(expected)
  })
})

/** What is typed, and what must come of it. */
const SESSION: readonly (readonly [string, RegExp?])[] = [
  ['create /java one', /^Created \/java$/m],
  ['create /java', /^Node already exists: \/java$/m],
  ['get -s /java', /^one\ncZxid = 0x[0-9a-f]+\n(.*\n){8}dataLength = 3\nnumChildren = 0$/m],
  ['get -w /java', /type:NodeDataChanged path:\/java$/m],
  ['set -v 0 /java two'],
  ['set -v 0 /java three', /^version No is not valid : \/java$/m],
  ['create -s -e /java/n-', /^Created \/java\/n-0000000000$/m],
  ['create -c /java/container', /^Created \/java\/container$/m],
  ['create -t 100000 /java/short-lived', /^Created \/java\/short-lived$/m],
  ['ls /java', /^\[container, n-0000000000, short-lived\]$/m],
  ['ls -R /java', /^\/java\n\/java\/container\n\/java\/n-0000000000\n\/java\/short-lived$/m],
  ['getAllChildrenNumber /java', /^3$/m],
  ['getEphemerals /java', /^\[\/java\/n-0000000000\]$/m],
  ['addauth digest java:secret'],
  ['whoami', /^digest: java$/m],
  ['create /java/private mine auth::cdrwa', /^Created \/java\/private$/m],
  ['getAcl /java/private', /^'digest,'java:[A-Za-z0-9+/=]+\n: cdrwa$/m],
  ['addWatch -m PERSISTENT_RECURSIVE /java', /type:NodeCreated path:\/java\/container\/deep$/m],
  ['create /java/container/deep'],
  ['sync /java', /^Sync is OK$/m],
  ['delete /java', /^Node not empty: \/java$/m],
  ['deleteall /java'],
  ['stat /java', /^Node does not exist: \/java$/m],
  ['quit'],
]

/** All that ZooKeeperMain prints while the lines are typed; it ends with an error if one of them failed. */
async function commandLine(address: string, lines: readonly string[]): Promise<string> {
  const main = ['-cp', JARS, 'org.apache.zookeeper.ZooKeeperMain', '-server', address]
  const ended = run('/usr/bin/java', main)
  ended.child.stdin!.end(`${lines.join('\n')}\n`)
  const { stdout, stderr } = await ended.catch((error: { stdout: string; stderr: string }) => error)
  return `${stdout}\n${stderr}`
}
