import { withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { Instance, InstanceList, Registry } from '../../registry/index.ts'

/** The registration is already confirmed, so its notification normally follows within milliseconds. */
const WAIT_MS_MAX = 2_000

/**
 * Waits until this process's own list of a service has an instance that it has just registered. Otherwise a proxy that
 * was created earlier, as by dependency injection, could fail a call that follows `await provide()`.
 */
export async function untilListed(registry: Registry, { id, service }: Instance): Promise<void> {
  if (registry.status().url.startsWith('static:')) return
  const watch = registry.watch(service)
  const listed = new Promise<void>((resolve) => {
    const check = (list: InstanceList | undefined): void => {
      if (list?.instances.some((instance) => instance.id === id)) resolve()
    }
    watch.subscribe(check)
    check(watch.current)
  })
  await withTimeout(nodeTimers, WAIT_MS_MAX, listed, () => {})
  watch.close()
}
