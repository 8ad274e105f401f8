// The HTTP routes and metrics of a built package. A server does not list its routes, so each candidate is requested.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { importFrom } from './released-build.js'

/** Each of these is reported if it answers 200. */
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
    'GET /api/users/without-permissions',
  ],
  // A server on loopback also serves the management API on its main port.
  main: ['GET /api/overview'],
  monitoring: ['GET /healthz', 'GET /readyz', 'GET /metrics', 'HEAD /healthz', 'HEAD /readyz'],
}

const read = (path) => readFileSync(new URL(path, import.meta.url), 'utf8')

/** Returns one line for each route and metric. Call it before anything else loads the package. */
export async function servedSurface(directory) {
  const histograms = recordHistograms(directory)
  const { createBackup, startServer } = await importFrom(directory, 'fenbu/server')
  const { connect } = await importFrom(directory, 'fenbu')
  const { openSqlite } = await importFrom(directory, 'fenbu/transaction')
  const { openWorkflows } = await importFrom(directory, 'fenbu/workflow')
  const Sqlite = createRequire(join(directory, 'package.json'))('libsql')
  const scratch = mkdtempSync(join(tmpdir(), 'fenbu-surface-'))
  const server = await startServer({ temporary: true, port: 0, managementPort: 0, monitoringPort: 0 })

  // The server and the application have the metrics of a feature once they have used that feature.
  await createBackup(join(scratch, 'backup'), { servers: [`127.0.0.1:${server.port}`] })
  const orders = await openSqlite(`sqlite:${scratch}/orders.db`)
  const transactions = { log: `sqlite:${scratch}/log.db`, databases: { orders }, topics: ['placed'] }
  const app = await connect(server.url, { provide: { http: {} }, transactions })
  await app.provide('order', { buy: () => 'bought' })
  await app.service('order').buy()
  await app.queue('orders').send('one')
  await app.ids('order')
  const workflows = await openWorkflows(new Sqlite(':memory:'))
  app.addMetrics(workflows.metrics)

  const hosts = {
    provider: app.status.provider.http,
    management: `127.0.0.1:${server.managementPort}`,
    main: `127.0.0.1:${server.port}`,
    monitoring: `127.0.0.1:${server.monitoringPort}`,
  }
  const lines = [
    ...(await answeredRoutes(hosts)),
    ...(await managementRoutes(hosts.management)),
    ...metricsIn(app.metrics()),
    ...(await metricsOf(server)),
  ]

  await workflows.close()
  await app.close()
  await orders.close()
  await server.close()
  rmSync(scratch, { recursive: true })
  return [...lines, ...(await conditionalMetrics(startServer)), ...histograms]
}

/** Registers an OpenTelemetry meter, and returns a list that gains a line for each histogram. */
function recordHistograms(directory) {
  const lines = []
  const createHistogram = (name) => {
    lines.push(`metric ${name} opentelemetry`)
    return { record() {} }
  }
  const { metrics } = createRequire(join(directory, 'package.json'))('@opentelemetry/api')
  const meter = Object.assign(Object.create(metrics.getMeter('none')), { createHistogram })
  metrics.setGlobalMeterProvider({ getMeter: () => meter })
  return lines
}

async function answeredRoutes(hosts) {
  const lines = []
  for (const [listener, routes] of Object.entries(ROUTES))
    for (const route of routes) {
      const { status } = await request(hosts[listener], route, route.includes(' /api/'))
      if (status === 200) lines.push(`route ${listener} ${route}`)
    }
  return lines
}

/** The management API has no PATCH route, and its 405 response names the methods of the path. */
async function managementRoutes(host) {
  const lines = []
  for (const path of read('surface/management-paths.txt').trimEnd().split('\n')) {
    const { status, body } = await request(host, `PATCH ${path}`, true)
    if (status !== 405) continue
    for (const [method] of body.matchAll(/GET|PUT|POST|DELETE/g))
      lines.push(`route management ${method} ${path}`)
  }
  return lines
}

/** The metrics that only a cluster member, or only a server with a certificate, has. */
async function conditionalMetrics(startServer) {
  const port = await unusedPort()
  const tls = {
    cert: read('../platform/host/certificates/server.crt'),
    key: read('../platform/host/certificates/server.key'),
  }
  const lines = []
  for (const options of [
    { port, cluster: { members: [`127.0.0.1:${port}`] } },
    { port: 0, tls },
  ]) {
    const server = await startServer({ temporary: true, monitoringPort: 0, ...options })
    lines.push(...(await metricsOf(server)))
    await server.close()
  }
  return lines
}

async function metricsOf(server) {
  return metricsIn((await request(`127.0.0.1:${server.monitoringPort}`, 'GET /metrics')).body)
}

function metricsIn(text) {
  return [...text.matchAll(/^# TYPE (.+)$/gm)].map(([, family]) => `metric ${family}`)
}

async function request(host, route, logsIn = false) {
  const [method, path] = route.split(' ')
  const login = logsIn && { authorization: `Basic ${btoa('guest:guest')}` }
  const headers = { 'content-type': 'application/json', connection: 'close', ...login }
  const response = await fetch(`http://${host}${path}`, { method, headers })
  return { status: response.status, body: await response.text() }
}

async function unusedPort() {
  const listener = createServer()
  await new Promise((resolve) => listener.listen(0, '127.0.0.1', resolve))
  const { port } = listener.address()
  await new Promise((resolve) => listener.close(resolve))
  return port
}
