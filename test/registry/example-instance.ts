import type { Instance } from '../../src/registry/index.ts'

/** An instance with default values, as a registry lists it. */
export function exampleInstance(change: Partial<Instance> = {}): Instance {
  return {
    id: 'a',
    service: 'order',
    host: '127.0.0.1',
    port: 7001,
    version: '1.0.0',
    group: 'default',
    weight: 100,
    zone: '',
    state: 'up',
    registeredMs: 0,
    metadata: {},
    ...change,
  }
}
