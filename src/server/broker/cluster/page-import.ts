import { crc32 } from 'node:zlib'
import { onAbort, sleep, type Timers } from '../../../platform/base/index.ts'
import type { NodeId } from '../../../protocols/consensus/index.ts'
import { clusterError, type SnapshotImport } from '../../cluster/index.ts'
import type { PeerGroup } from '../../cluster/peers/index.ts'
import { type PageLocation, type PageReference, PageReferences, withLocations } from '../core/index.ts'
import type { PageFiles } from '../page-files.ts'
import { decodePageFrame, encodePageFrame, PART_BYTES_MAX, type PageFrame } from './page-frames.ts'

/** Delay and number of the attempts to send a request while the snapshot connection opens. */
const CONNECT_RETRY_MS = 50
const CONNECT_ATTEMPTS = 100

export interface PageImportSetup {
  readonly pages: PageFiles
  readonly peers: Pick<PeerGroup, 'request'>
  readonly timers: Timers
  /** Aborted when the broker closes. A page write on a full disk would otherwise delay that for ever. */
  readonly signal: AbortSignal
}

/**
 * Copies the pages that a received snapshot refers to from its sender into this node's page files, and substitutes the
 * new locations. At most one part's worth of pages, or one large page, is in memory at a time.
 */
export class PageImport implements SnapshotImport {
  /** The local location of each page, by sender and location there. A later import reuses those that still exist. */
  readonly copies: Map<string, PageLocation> = new Map()
  readonly #setup: PageImportSetup
  readonly #from: NodeId
  readonly #snapshot: number
  readonly #earlier: ReadonlyMap<string, PageLocation>
  readonly #references = new PageReferences()
  /** The pages that this import keeps from being deleted. */
  readonly #held: PageLocation[] = []
  /** A file that is never created. Settled pages refer to it, and the entries after the snapshot free them unread. */
  readonly #absentFile: number
  #isReleased = false

  constructor(
    setup: PageImportSetup,
    from: NodeId,
    snapshot: number,
    earlier: ReadonlyMap<string, PageLocation>,
  ) {
    this.#setup = setup
    this.#from = from
    this.#snapshot = snapshot
    this.#earlier = earlier
    this.#absentFile = setup.pages.reserveFileNumber()
  }

  async convert(chunk: Uint8Array): Promise<Uint8Array> {
    const converted: PageReference[] = []
    for (const batch of batchesOf(this.#references.find(chunk))) {
      const copying = batch.map(async (page) => ({ ...page, location: await this.#copy(page) }))
      converted.push(...(await untilAborted(Promise.all(copying), this.#setup.signal)))
    }
    return withLocations(chunk, converted)
  }

  sync(): Promise<void> {
    return this.#setup.pages.sync()
  }

  release(): void {
    this.#isReleased = true
    for (const location of this.#held.splice(0)) this.#setup.pages.free(location)
  }

  async #copy({ queue, location }: PageReference): Promise<PageLocation> {
    const { pages } = this.#setup
    const key = `${this.#from} ${location.file} ${location.at} ${location.bytes} ${location.crc}`
    let copy = this.#earlier.get(key)
    if (copy === undefined || !pages.retain(copy)) {
      const bytes = await this.#fetch(location)
      if (bytes === undefined) return { ...location, file: this.#absentFile }
      const owner = { id: queue, durable: true, heldBytes: 0 }
      copy = await new Promise<PageLocation>((written) => pages.write(owner, bytes, written))
    }
    this.copies.set(key, copy)
    this.#held.push(copy)
    // Another page of the batch may have failed meanwhile.
    if (this.#isReleased) this.release()
    return copy
  }

  /** Returns undefined if the sender has deleted the page with its messages. */
  async #fetch(location: PageLocation): Promise<Uint8Array | undefined> {
    const parts: Uint8Array[] = []
    for (let offset = 0; offset < location.bytes; offset += PART_BYTES_MAX) {
      const answer = await this.#ask({ type: 'fetch', snapshot: this.#snapshot, ...location, offset })
      if (answer?.type === 'settled') return undefined
      if (answer?.type !== 'part') throw this.#failure('did not send a page')
      parts.push(answer.bytes)
    }
    const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    if (bytes.length !== location.bytes || crc32(bytes) !== location.crc)
      throw this.#failure('sent a damaged page')
    return bytes
  }

  async #ask(frame: PageFrame): Promise<PageFrame | undefined> {
    const { peers, timers } = this.#setup
    for (let attempts = 0; attempts < CONNECT_ATTEMPTS && !this.#isReleased; attempts++) {
      const answer = await new Promise<Uint8Array | undefined | 'unsent'>((answered) => {
        if (!peers.request(this.#from, encodePageFrame(frame), answered, 'snapshot')) answered('unsent')
      })
      if (answer !== 'unsent') return answer && decodePageFrame(answer)
      await sleep(timers, CONNECT_RETRY_MS)
    }
    return undefined
  }

  #failure(what: string): Error {
    return clusterError('CLUSTER_REJECTED', `member ${this.#from} ${what} of its snapshot ${this.#snapshot}`)
  }
}

function untilAborted<Value>(work: Promise<Value>, signal: AbortSignal): Promise<Value> {
  return new Promise((resolve, reject) => {
    const forget = onAbort(signal, () => reject(signal.reason))
    work.then(resolve, reject).finally(forget)
  })
}

/** Groups the pages so that each group has one page, or at most `PART_BYTES_MAX`. */
function batchesOf(pages: readonly PageReference[]): PageReference[][] {
  const batches: PageReference[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const page of pages) {
    if (bytes + page.location.bytes > PART_BYTES_MAX) {
      batches.push([])
      bytes = 0
    }
    batches.at(-1)!.push(page)
    bytes += page.location.bytes
  }
  return batches
}
