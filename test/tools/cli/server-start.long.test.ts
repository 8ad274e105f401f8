import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { networkInterfaces, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/coordination/index.ts'
import { CLI } from '../../built-package.ts'
import { freePort } from '../../free-port.ts'

const pem = (name) => resolve('test/platform/host/certificates', name)
const TLS = ['--tls-cert', pem('server.crt'), '--tls-key', pem('server.key')]
const AS_PROCESS_1 = ['--import', 'data:text/javascript,Object.defineProperty(process, "pid", { value: 1 })']
const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some(({ address }) => address === '::1')

function fenbu(args, nodeFlags = [], variables = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'fenbu-start-'))
  writeFileSync(join(cwd, 'secret'), 'known to the members alone')
  const child = spawn(process.execPath, [...nodeFlags, CLI, ...args], {
    cwd,
    env: { ...process.env, ...variables },
  })
  const run = { child, cwd, stdout: '', stderr: '', closed: once(child, 'close') }
  for (const name of ['stdout', 'stderr'])
    child[name].on('data', (text) => {
      run[name] += text
    })
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await run.closed
    rmSync(cwd, { recursive: true })
  })
  return run
}

it.each(['SIGTERM', 'SIGINT'])(
  'as process 1, stops on %s while it waits for the other members',
  async (signal) => {
    const [port, other, monitoring] = [await freePort(), await freePort(), await freePort()]
    const members = `127.0.0.1:${port},127.0.0.1:${other}`
    const server = fenbu(
      ['server', '--port', port, '--monitoring', monitoring, '--cluster', members],
      AS_PROCESS_1,
    )
    const isUp = () =>
      fetch(`http://127.0.0.1:${monitoring}/healthz`).then(
        ({ ok }) => ok,
        () => false,
      )
    await expect.poll(isUp).toBe(true)
    server.child.kill(signal)
    expect(await server.closed).toEqual([0, null])
    expect(server.stdout).toBe('')
  },
)

it('exits on SIGTERM while its start waits for a disk that hangs, and the directory opens afterwards', async () => {
  const hanging = fenbu(['server', '--port', 0, '--data', 'data'], [], {
    NODE_OPTIONS: `--require "${resolve('test/server/cluster/fixtures/slow-syncs.cjs')}"`,
    SYNC_DELAY_MS: 'Infinity',
  })
  const data = join(hanging.cwd, 'data')
  await expect.poll(() => existsSync(data)).toBe(true)
  const signalledMs = performance.now()
  hanging.child.kill('SIGTERM')
  expect(await hanging.closed).toEqual([0, null])
  // The start did hang: the process has ended at its time limit of 5 s.
  expect(performance.now() - signalledMs).toBeGreaterThan(4_000)
  expect(hanging.stdout).toBe('')
  const next = fenbu(['server', '--port', 0, '--data', data])
  await expect.poll(() => next.stdout).toContain('ready')
})

it('prints addresses that are URLs, and a command without a handler ends itself as process 1', async () => {
  const [host, inUrl] = hasIpv6 ? ['::1', '[::1]'] : ['127.0.0.1', '127.0.0.1']
  const server = fenbu(['server', '--host', host, '--port', 0, '--zookeeper', 0, '--amqp', 0])
  await expect.poll(() => server.stdout).toContain('ready')
  const urls = server.stdout.match(/\w+:\/\/\S+/g)
  expect(urls.map((url) => url.replace(/:\d+$/, ''))).toEqual(
    ['fenbu', 'zookeeper', 'amqp'].map((scheme) => `${scheme}://${inUrl}`),
  )
  const watch = fenbu(['zk', 'watch', '/', '--url', urls[0]], AS_PROCESS_1)
  await expect.poll(() => watch.stderr).toContain('watching')
  watch.child.kill('SIGTERM')
  expect(await watch.closed).toEqual([143, null])
})

it('forms a cluster with --tls-optional-ca, serves a client with only a password, and reloads', async () => {
  const ports = [await freePort(), await freePort()]
  const members = ports.map((port) => `127.0.0.1:${port}`).join()
  const flags = [
    '--cluster',
    members,
    '--cluster-secret-file',
    'secret',
    ...TLS,
    '--tls-optional-ca',
    pem('ca.crt'),
  ]
  const alice = 'alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='
  const servers = ports.map((port) => fenbu(['server', '--port', port, '--require-auth', alice, ...flags]))
  for (const server of servers) await expect.poll(() => server.stdout).toContain('ready')
  servers[0].child.kill('SIGHUP')
  await expect.poll(() => servers[0].stderr).toContain('tls.reloaded')
  const tree = connect(`fenbu://alice:secret@127.0.0.1:${ports[0]}`, {
    tls: { ca: readFileSync(pem('ca.crt')) },
  })
  onTestFinished(() => tree.close())
  expect(await tree.exists('/')).toBeDefined()
})

it('requires a client certificate with --tls-ca', async () => {
  const port = await freePort()
  const server = fenbu(['server', '--port', port, ...TLS, '--tls-ca', pem('ca.crt')])
  await expect.poll(() => server.stdout).toContain('ready')
  const socket = connectTls({ host: '127.0.0.1', port, ca: readFileSync(pem('ca.crt')) }).resume()
  const [error] = await once(socket, 'error')
  expect(error.code).toMatch(/CERTIFICATE_REQUIRED/)
})

it.each([
  [[...TLS, '--tls-ca', pem('ca.crt')], 'not both'],
  [[], 'needs --tls-cert'],
])('refuses --tls-optional-ca in a wrong combination: %#', async (flags, message) => {
  const server = fenbu(['server', '--port', 0, '--tls-optional-ca', pem('ca.crt'), ...flags])
  expect(await server.closed).toEqual([2, null])
  expect(server.stderr).toContain(message)
})
