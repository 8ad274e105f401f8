import type { TreeLayout } from '../registry/internal.ts'
import { instancesOf, metadataOf, type SpringInstance, takesCalls } from './instance.ts'

const PAYLOAD_CLASS = 'org.springframework.cloud.zookeeper.discovery.ZookeeperInstance'
const URI_SPEC = {
  parts: ['scheme', '://', 'address', ':', 'port'].map((value, at) => ({ value, variable: at % 2 === 0 })),
}

/** Spring Cloud Zookeeper's layout, which is Curator's: `/services/<name>/<instance id>`, ephemeral, with JSON. */
export const springTree: TreeLayout = {
  services: (tree) => tree.children('/services'),

  async instances(service, tree) {
    const paths = (await tree.children(folderOf(service))).map((id) => `${folderOf(service)}/${id}`)
    const texts = await Promise.all(paths.map((path) => tree.text(path)))
    const found = texts.flatMap((text, at) => {
      try {
        return text === undefined ? [] : instancesIn(text)
      } catch {
        tree.ignored(paths[at]!, 'not an instance of Spring Cloud')
        return []
      }
    })
    return instancesOf(service, found)
  },

  znodes(instance) {
    // Not `OUT_OF_SERVICE`: Spring Cloud checks that status only in its default supplier, which has no weights.
    if (!takesCalls(instance)) return []
    const { id, service: name, host: address, port, registeredMs } = instance
    const metadata = { ...metadataOf(instance), instance_status: 'UP' }
    const payload = { '@class': PAYLOAD_CLASS, id: name, name, metadata }
    const record = { name, id, address, port, payload, registrationTimeUTC: registeredMs }
    const text = JSON.stringify({ ...record, serviceType: 'DYNAMIC', uriSpec: URI_SPEC })
    return [{ path: `${folderOf(name)}/${id}`, text }]
  },
}

function folderOf(service: string): string {
  return `/services/${service.replaceAll('/', '%2F')}`
}

/** Skips an instance that is out of service, and one of Dubbo, which uses the same folder. Throws if it is malformed. */
function instancesIn(text: string): SpringInstance[] {
  const { id, address, port, payload, registrationTimeUTC } = JSON.parse(text)
  const metadata = payload?.metadata ?? {}
  // Spring Cloud takes a blank status as up, and ignores its case.
  const isUp = /^(?:\s*|UP)$/i.test(metadata.instance_status ?? '')
  if ((payload && payload['@class'] !== PAYLOAD_CLASS) || !isUp) return []
  if (typeof id !== 'string') throw new TypeError('the instance has no id')
  return [{ id, host: address, port, state: 'up', registeredMs: registrationTimeUTC ?? 0, metadata }]
}
