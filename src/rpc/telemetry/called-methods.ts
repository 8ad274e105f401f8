import type { Attributes } from '@opentelemetry/api'
import { ATTRIBUTE, methodName, SYSTEM, UNKNOWN_METHOD } from './attributes.ts'

/** Maximum number of methods recorded by name. A gateway may receive arbitrary names. */
const METHODS_MAX = 1_000

/** The cached span name and attributes of a method. */
export interface CalledMethod {
  /** `service/method`. */
  readonly original: string
  readonly spanName: string
  readonly attributes: Attributes
}

/** Caches the span names of called methods. Only methods that a provider recognizes count toward the limit. */
export class CalledMethods {
  readonly #known = new Map<string, CalledMethod>()

  of(service: string, group: string, method: string): CalledMethod {
    const key = `${group} ${service}/${method}`
    return this.#known.get(key) ?? this.#make(methodName(service, method), addressOf(service, group))
  }

  /** Caches a method that a provider recognized, up to the limit. */
  provided(service: string, group: string, method: string, called: CalledMethod): void {
    const key = `${group} ${service}/${method}`
    if (called.spanName === called.original && !this.#known.has(key)) this.#known.set(key, called)
  }

  /** Returns the generic name for a method that no provider has. */
  unknown({ original }: CalledMethod, service: string, group: string): CalledMethod {
    return unknownMethod(original, addressOf(service, group))
  }

  #make(original: string, address: string): CalledMethod {
    if (this.#known.size >= METHODS_MAX) return unknownMethod(original, address)
    const attributes = {
      [ATTRIBUTE.system]: SYSTEM,
      [ATTRIBUTE.method]: original,
      [ATTRIBUTE.serverAddress]: address,
    }
    return { original, spanName: original, attributes }
  }
}

function unknownMethod(original: string, address: string): CalledMethod {
  return {
    original,
    spanName: SYSTEM,
    attributes: {
      [ATTRIBUTE.system]: SYSTEM,
      [ATTRIBUTE.method]: UNKNOWN_METHOD,
      [ATTRIBUTE.serverAddress]: address,
    },
  }
}

/** Returns the logical address: the service name, and its group unless that is the default. */
function addressOf(service: string, group: string): string {
  return group === 'default' ? service : `${service}:${group}`
}
