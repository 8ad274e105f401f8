// The one hook through which other modules see the calls of an RPC client, and add metadata to them.
import { HOLDERS_KEY, outgoingHolders } from './holder-ids.ts'
import type { IncomingCall } from './incoming-calls.ts'

type Metadata = Readonly<Record<string, string>>

/** A call whose arguments are encoded, before its first attempt. */
export interface OutgoingCall {
  readonly group: string
  readonly service: string
  readonly method: string
  /** Valid only until the hook returns. */
  readonly args: Uint8Array
  /** The caller's own metadata, and what the call has inherited. */
  readonly metadata: Metadata
  /** The call whose running handler makes this one. */
  readonly parent: IncomingCall | undefined
  /** False if the provider speaks another protocol, such as Dubbo's. */
  readonly isFenbuProvider: boolean
}

export interface AddedMetadata {
  /** Entries that the provider needs. The call fails if they exceed the limits of metadata. */
  readonly required?: Metadata
  /** Entries that do not affect the result. The client leaves them out if they exceed those limits. */
  readonly hints?: Metadata
  /** Called if the call fails, after its last attempt. */
  readonly failed?: () => void
}

/** Runs in the async context of the caller. It throws to refuse the call, which is then not sent. */
type MetadataSource = (call: OutgoingCall) => AddedMetadata | undefined

/** The keys of all `hints`. */
export const HINT_KEYS: readonly string[] = [HOLDERS_KEY]

const sources: MetadataSource[] = [holdersHint]

/** Adds a source for the calls of every client in this process. */
export function addMetadataWith(source: MetadataSource): void {
  sources.push(source)
}

/** Collects what the sources add to a call. Undefined in the common case that they add nothing. */
export function outgoingMetadata(call: OutgoingCall): AddedMetadata | undefined {
  let all: AddedMetadata | undefined
  for (const source of sources) {
    const added = source(call)
    if (added !== undefined) all = all === undefined ? added : merged(all, added)
  }
  return all
}

function merged(first: AddedMetadata, second: AddedMetadata): AddedMetadata {
  return {
    required: { ...first.required, ...second.required },
    hints: { ...first.hints, ...second.hints },
    failed() {
      first.failed?.()
      second.failed?.()
    },
  }
}

function holdersHint({ parent, isFenbuProvider }: OutgoingCall): AddedMetadata | undefined {
  const holders = isFenbuProvider ? outgoingHolders(parent) : undefined
  return holders === undefined ? undefined : { hints: { [HOLDERS_KEY]: holders } }
}
