import { onTestFinished } from 'vitest'
import { NacosEngine, registerInstances } from '../../src/platform/engines/nacos/index.ts'
import { listedAt } from './operator.ts'
import { behindProxy } from './ports.ts'

/** Adds the raw access that the registry's contract needs. Only the stand-in can lose the instance of another connection. */
export function forContract(server) {
  const planted = new Map()
  let otherPort = 1

  return {
    ...server,
    openProxy: () => behindProxy(server.url),
    has: async (service, id) =>
      (await listedAt(server.url, service)).some(({ metadata }) => metadata.fenbu.includes(id)),

    // A record is in its place if it has the port of its Nacos instance, which here stands for the name.
    async plant(service, name, data) {
      const fenbu = Buffer.from(data).toString()
      const port = fenbu.includes(`"id":"${name}"`) ? JSON.parse(fenbu).port : otherPort++
      await planted.get(name)?.close()
      const engine = new NacosEngine(server.url)
      planted.set(name, engine)
      onTestFinished(() => engine.close())

      const instance = { host: '127.0.0.1', port, weight: 1, metadata: { fenbu } }
      await registerInstances(await engine.session(), service, [instance])
      while (!(await listedAt(server.url, service)).some((listed) => listed.port === port));
    },
  }
}
