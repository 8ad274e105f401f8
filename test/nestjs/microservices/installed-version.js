// `node installed-version.js URL`: the deep test runs this program in a project that has one version of Nest.
import { RemoteErrorFilter } from 'fenbu/nestjs'
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { RemoteError } from 'fenbu/rpc'
import { behaviour } from './behaviour.js'
import { comparison } from './comparison.js'
import { migration } from './migration.js'
import { loadPackages, Scene } from './scene.js'
import { settlement } from './settlement.js'

const given = {
  ...(await loadPackages((name) => import(name))),
  FenbuTransport,
  RemoteError,
  RemoteErrorFilter,
}
for (const [title, test] of Object.entries({
  ...comparison(given),
  ...migration(given),
  ...behaviour(given),
  ...settlement(given),
})) {
  console.error(title)
  const scene = new Scene(given, process.argv[2])
  await test(scene)
  await scene.close()
}
console.log('passed')
