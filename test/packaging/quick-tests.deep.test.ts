import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { PORT_MIN } from '../free-port.ts'
import { cloneWorkingTree, run } from './empty-project.ts'

const NODE = `node-${process.platform}-${process.arch}`
/** The programs that CONTRIBUTING.md asks for, besides Node. */
const PROGRAMS = ['npm', 'git', 'sh', 'mkfifo', 'tar', 'gzip']
const USER_ID = 65_534
/** As on macOS, the rest of 127.0.0.0/8 is missing. As in many containers, so is IPv6. */
const ONE_ADDRESS = `
  sysctl -qw net.ipv6.conf.lo.disable_ipv6=1
  ip link set lo up
  ip address del 127.0.0.1/8 dev lo
  ip address add 127.0.0.1/32 dev lo`
const OUTPUT_LINES_MAX = 50

it('npm test passes on Node 24 without root, openssl or any address but 127.0.0.1, and dials only its own ports', async () => {
  const home = mkdtempSync(join(tmpdir(), 'fenbu-quick-'))
  onTestFinished(() => rmSync(home, { recursive: true, force: true }))
  const clone = join(home, 'fenbu')
  cloneWorkingTree(clone)
  run('npm', ['ci', '--prefer-offline'], clone)

  const tools = join(home, 'tools')
  const bin = join(home, 'bin')
  run('npm', ['install', '--prefix', tools, '--prefer-offline', '--ignore-scripts', `${NODE}@24.24.0`])
  mkdirSync(bin)
  symlinkSync(join(tools, 'node_modules', NODE, 'bin/node'), join(bin, 'node'))
  for (const name of PROGRAMS) symlinkSync(run('which', [name]).trim(), join(bin, name))
  run('chown', ['-hR', `${USER_ID}:${USER_ID}`, home])

  const log = join(home, 'connections.jsonl')
  const command = [
    ...['--net', 'sh', '-ec', `${ONE_ADDRESS}\nexec "$@" 2>&1`, 'sh'],
    ...['setpriv', `--reuid=${USER_ID}`, `--regid=${USER_ID}`, '--clear-groups'],
    ...['env', '-i', `HOME=${home}`, `PATH=${bin}`, 'npm_config_update_notifier=false'],
    ...[`CONNECTIONS_LOG=${log}`, `NODE_OPTIONS=--require ${clone}/test/packaging/log-connections.cjs`],
    // This argument selects the slower files of every area too.
    ...['npm', 'test', '--', 'test/'],
  ]
  const { error, output } = await new Promise((resolve) =>
    execFile('unshare', command, { cwd: clone }, (error, output) => resolve({ error, output })),
  )
  expect.soft(error, output).toBeNull()
  expect.soft(output.split('\n').slice(OUTPUT_LINES_MAX).join('\n')).toBe('')

  // A test gets a port from `freePort` or from the kernel, whose range lies above. `localhost` may also resolve to ::1.
  const connections = [...new Set(readFileSync(log, 'utf8').trimEnd().split('\n'))]
  const isOwn = ({ address, port }) => ['127.0.0.1', '::1'].includes(address) && port >= PORT_MIN
  expect(connections.length).toBeGreaterThan(100)
  expect(connections.filter((line) => !isOwn(JSON.parse(line)))).toEqual([])
}, 1_800_000)
