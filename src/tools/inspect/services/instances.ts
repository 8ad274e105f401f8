import type { Instance, InstanceList, Registry } from '../../../registry/index.ts'

/** Services that are read at a time. Each page has its own timeout. */
const PAGE_SERVICES = 200

/** The registered instances of these services, in their order. */
export async function instancesOf(
  registry: Registry,
  names: readonly string[],
  timeoutMs: number,
): Promise<readonly Instance[]> {
  const lists: InstanceList[] = []
  for (let at = 0; at < names.length; at += PAGE_SERVICES) {
    const page = names.slice(at, at + PAGE_SERVICES)
    lists.push(...(await Promise.all(page.map((name) => listOf(registry, name, timeoutMs)))))
  }
  return lists.flatMap((found) => found.instances)
}

async function listOf(registry: Registry, service: string, timeoutMs: number): Promise<InstanceList> {
  const watch = registry.watch(service)
  try {
    return await watch.ready({ timeoutMs })
  } finally {
    watch.close()
  }
}
