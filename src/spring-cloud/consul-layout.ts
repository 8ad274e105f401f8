import { encodeInstance, encodeName } from '../registry/core/index.ts'
import type { ConsulEntry, ConsulLayout } from '../registry/internal.ts'
import { instancesOf, metadataOf, type SpringInstance, takesCalls } from './instance.ts'

const ID_PREFIX = 'fenbu-'
/** Matches the id of an instance that fenbu registered, and captures it without its node. */
const OWN_ID = /\/(fenbu-[0-9a-f]{16})$/
const TAG_PREFIX = 'fenbu-namespace='

/**
 * Spring Cloud Consul's layout: plain service instances under the application's name, which Feign looks up. The URL's
 * namespace is therefore a tag, and instances without such a tag belong to every namespace.
 */
export function springConsulLayout(namespace: string): ConsulLayout {
  const ownTag = TAG_PREFIX + namespace
  const isVisible = (tags: readonly string[] | null): boolean =>
    !tags?.some((tag) => tag.startsWith(TAG_PREFIX)) || tags.includes(ownTag)
  return {
    nameOf: (service) => service,
    idOf: ({ id }) => ID_PREFIX + id,

    // Spring Cloud also calls instances whose checks fail, so only an absent instance gets no calls.
    describe: (instance) =>
      takesCalls(instance)
        ? { Tags: namespace === '' ? [] : [ownTag], Meta: { ...metadataOf(instance), secure: 'false' } }
        : undefined,

    async services(catalog, entriesOf) {
      const names: string[] = []
      for (const [name, tags] of Object.entries(catalog)) {
        if (name === 'consul') continue
        // The catalog has the tags of all instances together, and does not show whether one has none.
        if (isVisible(tags) || (await entriesOf(name)).some(({ Service }) => isVisible(Service.Tags)))
          names.push(encodeName(name))
      }
      return names
    },

    records(service, entries) {
      const found = entries.filter(({ Service }) => isVisible(Service.Tags)).map(springInstanceOf)
      // An own instance that has moved to another agent has two copies for a while.
      const distinct = new Map(found.map((one) => [OWN_ID.exec(one.id)?.[1] ?? one.id, one]))
      const instances = instancesOf(service, [...distinct.values()])
      return new Map(instances.map((one) => [encodeName(one.id), encodeInstance(one)]))
    },
  }
}

function springInstanceOf({ Node, Service }: ConsulEntry): SpringInstance {
  return {
    // A service id is unique only on its node.
    id: `${Node.Node}/${Service.ID}`,
    host: Service.Address || Node.Address,
    port: Service.Port,
    state: 'up',
    registeredMs: 0,
    metadata: Service.Meta ?? {},
  }
}
