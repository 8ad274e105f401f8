import { inject, onTestFinished } from 'vitest'
import type { Instance } from '../../src/registry/index.ts'
import {
  createRpcClient,
  createRpcServer,
  type RpcClient,
  type RpcClientOptions,
  type RpcServer,
  type RpcServerOptions,
} from '../../src/rpc/index.ts'
import { MemoryRegistry } from './memory-registry.ts'

declare module 'vitest' {
  interface ProvidedContext {
    /** Set by the project `in-process` of vitest.config.ts: clients call the servers of their test without a socket. */
    inProcess?: true
  }
}

/** The open servers that have registered in each registry. */
const servers = new WeakMap<MemoryRegistry, Set<RpcServer>>()

/** Run after the test, in reverse order. */
export function atEnd(close: () => Promise<unknown> | unknown): void {
  onTestFinished(async () => void (await close()))
}

export async function serve(
  registry: MemoryRegistry | undefined,
  options: RpcServerOptions = {},
): Promise<RpcServer> {
  const server = await createRpcServer({ ...(registry !== undefined && { registry }), ...options })
  atEnd(() => server.drain({ timeoutMs: 0 }))
  if (registry) {
    servers.set(registry, (servers.get(registry) ?? new Set()).add(server))
    atEnd(() => servers.get(registry)?.delete(server))
  }
  return server
}

/** A client whose default timeout allows for a busy machine. */
export function callFrom(registry: MemoryRegistry, options: Partial<RpcClientOptions> = {}): RpcClient {
  const server = {
    inProcess: (at: Instance) => firstOf([...(servers.get(registry) ?? [])], (one) => one.inProcess(at)),
  }
  const client = createRpcClient({
    registry,
    timeoutMs: 50_000,
    ...(inject('inProcess') && { server }),
    ...options,
  })
  atEnd(() => client.close())
  return client
}

export { MemoryRegistry }

/** A promise and the means to settle it. */
export interface Gate<T = void> {
  readonly opened: Promise<T>
  open(value: T): void
}

export function gate<T = void>(): Gate<T> {
  let open: (value: T) => void = () => {}
  const opened = new Promise<T>((resolve) => {
    open = resolve
  })
  return { opened, open }
}

function firstOf<Item, Found>(
  items: readonly Item[],
  find: (item: Item) => Found | undefined,
): Found | undefined {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}
