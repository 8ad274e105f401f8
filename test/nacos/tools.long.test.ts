// The commands on Nacos. `registry/capabilities.interop.test.ts` has `fenbu services`, `call` and `rules`.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { readEngines } from '../../examples/shop/src/run/engines.ts'
import { urlOfRun } from '../../examples/shop/src/run/run-folder.ts'
import { createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { openRuleStore } from '../../src/governance/rules/url-rules.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { kept } from '../dubbo/stand-ins.ts'
import { timeoutRules } from '../governance/rule-source-contract.ts'
import { pem } from '../platform/engines/certificates.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { startConsole } from '../tools/console/client.ts'
import { recordWarnings } from '../workflow/setup.ts'
import { freeNacosPort, portOf, withPort } from './ports.ts'
import { startNacosStandIn } from './stand-in.ts'

const SLOW = ['--timeout-ms', '60000']
const TLS = ['--tls-ca', 'test/platform/host/certificates/ca.crt']

let server: Awaited<ReturnType<typeof startNacosStandIn>>
beforeAll(async () => {
  server = await startNacosStandIn()
})
afterAll(() => server.stop())

it('doctor advises an account that may only read services', async () => {
  const { exitCode, stdout } = await fenbu('doctor', server.consumerUrl, '--json', ...SLOW)
  expect(exitCode).toBe(EXIT.OK)
  expect(JSON.parse(stdout)).toMatchObject([
    {
      version: 'Nacos 2.5.1',
      findings: [/register/, /read .* rules/, /read .* Dubbo/].map((what) => ({
        what: expect.stringMatching(what),
      })),
    },
  ])
})

it('doctor fails for a wrong password, also in a file of --config', async () => {
  recordWarnings()
  const wrong = server.url.replace(/:[^:@]*@/, ':hunter2@')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-nacos-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await writeFile(join(folder, 'config.json'), JSON.stringify({ registry: wrong }))

  const stdout = expect.stringMatching(/^(?!.*hunter2).*rejects the user or the password/s)
  expect(await fenbu('doctor', wrong, ...SLOW)).toMatchObject({ exitCode: EXIT.FAILED, stdout })
  expect(await fenbu('doctor', '--config', join(folder, 'config.json'), ...SLOW)).toMatchObject({
    exitCode: EXIT.FAILED,
    stdout,
  })
})

it('services says that the server does not speak TLS', async () => {
  // The command keeps trying until its timeout. A busy machine may need a longer one for the first attempt.
  let ended = { exitCode: EXIT.OK, stderr: '' }
  for (const timeoutMs of ['200', '2000', '20000']) {
    ended = await fenbu('services', '--url', server.url, ...TLS, '--timeout-ms', timeoutMs)
    if (ended.stderr.includes('does not speak TLS')) break
  }
  expect(ended).toMatchObject({
    exitCode: EXIT.FAILED,
    stderr: expect.stringContaining('does not speak TLS'),
  })
})

it('doctor does not advise to drop TLS if only the port of the login lacks it', async () => {
  recordWarnings()
  const port = await freeNacosPort()
  kept(await FaultProxy.open({ host: '127.0.0.1', port: portOf(server.url) }, port))
  const proxy = createServer({ cert: pem('server.crt'), key: pem('server.key') }, (socket) =>
    pipeline(socket, connect(portOf(server.url) + 1_000, '127.0.0.1'), socket, () => {}),
  )
  await once(kept(proxy).listen(port + 1_000, '127.0.0.1'), 'listening')

  const { stdout } = await fenbu('doctor', withPort(server.url, port), ...TLS, ...SLOW)
  expect(stdout).toMatch(/fix +set server\.ssl\.enabled/)
})

it('lists and calls a Dubbo provider in a group', async () => {
  const url = `${server.url}?group=shop`
  const provider = kept(
    await createDubboServer({ registry: kept(await openDubboRegistry(url)), drainDelayMs: 0 }),
  )
  await provider.provide('demo.Greeter', { hello: (name) => `hello ${name}` })

  expect((await fenbu('services', '--dubbo', '--url', url, ...SLOW)).stdout).toContain(
    'demo.Greeter\t127.0.0.1:',
  )
  const call = ['call', 'demo.Greeter', 'hello', '"键盘"', '--dubbo', '--url', url, ...SLOW]
  expect((await fenbu(...call)).stdout).toBe('"hello 键盘"\n')
})

it('the console shows the services and their rules', async () => {
  await kept(await openRegistry(server.url)).register({
    service: 'order',
    host: '127.0.0.1',
    port: 1,
    weight: 0,
  })
  await kept(await openRuleStore(server.url)).set(timeoutRules(5))

  const { view } = await startConsole(['--url', server.url])
  expect(await view('services')).toMatchObject({ items: [{ name: 'order' }] })
  expect(await view('service', { name: 'order' })).toMatchObject({ rules: { version: 1 } })
})

it('the shop takes it as its registry, with a group for each run', () => {
  const registry = 'nacos://a,b/dev?group=team'
  expect(readEngines(registry)).toMatchObject({ registry })
  expect(urlOfRun(registry, 'r1')).toBe(`${registry}.fenbu-shop.r1`)
})
