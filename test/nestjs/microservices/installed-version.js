// `node installed-version.js URL`: the deep test runs this program in a project that has one version of Nest.
import { FenbuTransport } from 'fenbu/nestjs/microservices'
import { behaviour } from './behaviour.js'
import { comparison } from './comparison.js'
import { loadPackages, Scene } from './scene.js'
import { settlement } from './settlement.js'

const given = { ...(await loadPackages((name) => import(name))), FenbuTransport }
for (const [title, test] of Object.entries({
  ...comparison(given),
  ...behaviour(given),
  ...settlement(given),
})) {
  console.error(title)
  const scene = new Scene(given, process.argv[2])
  await test(scene)
  await scene.close()
}
console.log('passed')
