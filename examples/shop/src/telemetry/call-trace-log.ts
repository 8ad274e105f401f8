import { subscribe } from 'node:diagnostics_channel'
import type { Instance, Registry } from 'fenbu/registry'
import { CALL_TRACE_CHANNEL, type CallTrace } from 'fenbu/rpc'
import { setBounded } from '../base/bounded-map.ts'
import type { CallTraceView } from './call-trace.ts'

/** Keeps the latest call traces of this process by request id, with instance ids resolved to names. */
export class CallTraceLog {
  readonly #caller: string
  readonly #registry: Registry
  readonly #listeners: ((trace: CallTraceView) => void)[] = []
  /** By request id, the oldest first. */
  readonly #traces = new Map<string, CallTraceView[]>()
  /** Names of instances, also of those that are gone. */
  readonly #names = new Map<string, string>()

  constructor(caller: string, registry: Registry) {
    this.#caller = caller
    this.#registry = registry
    subscribe(CALL_TRACE_CHANNEL, (message) => this.#add(message as CallTrace))
  }

  /** Watches these services to learn the names of their instances. */
  follow(...services: readonly string[]): void {
    for (const service of services) {
      this.#registry.watch(service).subscribe(({ instances }) => {
        for (const instance of instances) setBounded(this.#names, instance.id, nameIn(instance), ENTRIES_MAX)
      })
    }
  }

  listen(listener: (trace: CallTraceView) => void): void {
    this.#listeners.push(listener)
  }

  /** The calls made for a request, the newest last. */
  of(requestId: string): readonly CallTraceView[] {
    return this.#traces.get(requestId) ?? []
  }

  /** Name and process id of an instance. */
  nameOf(instanceId: string): string {
    return this.#names.get(instanceId) ?? instanceId
  }

  #add(rpcTrace: CallTrace): void {
    const trace = this.#translate(rpcTrace)
    const { requestId } = trace
    if (requestId !== '') setBounded(this.#traces, requestId, [...this.of(requestId), trace], ENTRIES_MAX)
    for (const listener of this.#listeners) listener(trace)
  }

  #translate(trace: CallTrace): CallTraceView {
    const { service, method, metadata, startedMs, lookup, attempts, degraded, result, durationMs } = trace
    return {
      caller: this.#caller,
      requestId: metadata['idempotency-key'] ?? '',
      startedMs,
      service,
      method,
      instances: lookup?.instances ?? 0,
      source: lookup?.source ?? 'no',
      lookUpMs: lookup?.durationMs ?? 0,
      attempts: attempts.map((attempt) => ({
        instance: this.nameOf(attempt.instanceId),
        address: attempt.address,
        startedAfterMs: attempt.startedMs,
        beside: attempt.beside,
        skipped: attempt.skipped.map(({ instanceId, reason }) => ({
          instance: this.nameOf(instanceId),
          reason,
        })),
        result: attempt.result,
        totalMs: attempt.durationMs,
        handlerMs: attempt.handlerMs ?? 0,
      })),
      degraded,
      result,
      totalMs: durationMs,
    }
  }
}

/** `order-1/4711`: what the process is in the shop, and its process id. */
function nameIn({ id, metadata: { name = id, pid = '' } }: Instance): string {
  return `${name}/${pid}`
}

/** Limit on the requests, and on the instance names, that are kept. */
const ENTRIES_MAX = 1_000
