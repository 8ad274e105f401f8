// Runs each service in a process of its own, on temporary engines, until Ctrl-C or until one of them ends.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { startEngines } from './engines.mjs'

const stopEngines = await startEngines()
const services = ['stock', 'delivery', 'orders'].map((name) =>
  spawn(process.execPath, [`dist/${name}/main.js`], { stdio: 'inherit' }),
)
const exits = services.map((service) => once(service, 'exit'))

function stopServices() {
  for (const service of services) service.kill()
}
process.on('SIGINT', stopServices).on('SIGTERM', stopServices)

const [code] = await Promise.race(exits)
process.exitCode = code ?? 0
stopServices()
await Promise.all(exits)
await stopEngines()
