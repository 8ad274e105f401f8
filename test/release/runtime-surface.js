// node test/release/runtime-surface.js PACKAGE: prints the surface that a built package shows at run time, one item per line.
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { commandOf, entryPoints, importFrom } from './released-build.js'

/** A server does not list its routes. Each of these is requested, and is reported if it answers 200. */
const ROUTES = {
  provider: [
    'GET /',
    'GET /health',
    'GET /health/live',
    'GET /health/ready',
    'GET /metrics',
    'POST /order/buy',
  ],
  management: [
    'GET /api/overview',
    'GET /api/connections',
    'GET /api/queues',
    'GET /api/queues/%2F',
    'GET /api/bindings',
    'GET /api/bindings/%2F',
  ],
}

const directory = process.argv[2]
const require = createRequire(join(directory, 'package.json'))
// OpenTelemetry is registered before anything else loads fenbu.
const lines = [...(await served()), ...(await exported()), ...errorCodes(), ...(await commands())]
console.log([...new Set(lines)].sort().join('\n'))

async function exported() {
  const lines = []
  for (const specifier of entryPoints(directory).keys())
    for (const name of Object.keys(await importFrom(directory, specifier)))
      lines.push(`export ${specifier} ${name}`)
  return lines
}

/** The keys of the error tables, in whichever source file they are. */
function errorCodes() {
  const sources = join(directory, 'src')
  return readdirSync(sources, { recursive: true })
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => [
      ...readFileSync(join(sources, path), 'utf8').matchAll(/\b([A-Z][A-Z0-9_]+): \{\s*outcome:/g),
    ])
    .map(([, code]) => `error ${code}`)
}

/** Reads the tree that the command gives to commander, because `--help` leaves out hidden aliases. */
async function commands() {
  let program
  require('commander').Command.prototype.parseAsync = async function () {
    program = this
  }
  process.argv.length = 2
  await import(pathToFileURL(commandOf(directory)).href)
  return [...commandLines(program, 'command')]
}

function* commandLines(command, parent) {
  for (const name of [command.name(), ...command.aliases()]) {
    const path = `${parent} ${name}`
    yield path
    for (const at of command.registeredArguments.keys()) yield `${path} <${at}>`
    for (const { short, long, envVar, argChoices = [] } of command.options) {
      for (const flag of [short, long, envVar && `$${envVar}`]) if (flag) yield `${path} ${flag}`
      for (const choice of argChoices) yield `${path} ${long}=${choice}`
    }
    for (const subcommand of command.commands) yield* commandLines(subcommand, path)
  }
}

/** Routes and metrics of a server and of an application that has used each feature once. */
async function served() {
  const lines = []
  const createHistogram = (name) => {
    lines.push(`metric ${name} opentelemetry`)
    return { record() {} }
  }
  const { metrics } = require('@opentelemetry/api')
  const meter = Object.assign(Object.create(metrics.getMeter('none')), { createHistogram })
  metrics.setGlobalMeterProvider({ getMeter: () => meter })
  const { startServer } = await importFrom(directory, 'fenbu/server')
  const { connect } = await importFrom(directory, 'fenbu')
  const server = await startServer({ temporary: true, port: 0, managementPort: 0 })
  const app = await connect(server.url, { provide: { http: {} } })
  await app.provide('order', { buy: () => 'bought' })
  await app.service('order').buy()
  await app.queue('orders').send('one')
  await app.ids('order')
  const hosts = { provider: app.status.provider.http, management: `127.0.0.1:${server.managementPort}` }
  for (const [listener, routes] of Object.entries(ROUTES))
    for (const route of routes) {
      const [method, path] = route.split(' ')
      const login = listener === 'management' && { authorization: `Basic ${btoa('guest:guest')}` }
      const headers = { 'content-type': 'application/json', connection: 'close', ...login }
      const response = await fetch(`http://${hosts[listener]}${path}`, { method, headers })
      await response.arrayBuffer()
      if (response.status === 200) lines.push(`route ${listener} ${route}`)
    }
  for (const [, family] of app.metrics().matchAll(/^# TYPE (.+)$/gm)) lines.push(`metric ${family}`)
  await app.close()
  await server.close()
  return lines
}
