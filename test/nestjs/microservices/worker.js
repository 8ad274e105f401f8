// `node worker.js URL QUEUE`: reports each event to its parent, and never finishes it.
import { createRequire } from 'node:module'
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { loadPackages, Scene } from './scene.js'

const packages = await loadPackages(createRequire(new URL('../../interop/', import.meta.url)))
const { microservices, rxjs } = packages
const [url, queue] = process.argv.slice(2)
const scene = new Scene({ ...packages, FenbuTransport }, url)

function handle(number) {
  process.send(number)
  // These have returned, but have not acknowledged.
  if (number % 3 === 0) return undefined
  return number % 3 === 1 ? rxjs.NEVER : new Promise(() => {})
}

await scene.serve(scene.fenbu({ queue, noAck: false, concurrency: 10 }), [
  [microservices.EventPattern('job'), handle],
])
