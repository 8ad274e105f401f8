import type { PageLocation } from '../core/index.ts'
import type { PageFiles } from '../page-files.ts'
import { PART_BYTES_MAX, type PageFrame } from './page-frames.ts'

/** Serves the pages of this node's snapshots to the members that have received one. */
export class PageSource {
  /**
   * Index of the snapshot from which the current state was loaded. For an earlier snapshot, a deleted file would not
   * prove that its messages are settled.
   */
  loadedIndex: number = Number.POSITIVE_INFINITY
  readonly #pages: Pick<PageFiles, 'readForPeer'>
  /** A page that is larger than a part, until its last part is sent. */
  #large: { readonly location: PageLocation; readonly bytes: Uint8Array } | undefined

  constructor(pages: Pick<PageFiles, 'readForPeer'>) {
    this.#pages = pages
  }

  async answer(request: PageFrame): Promise<PageFrame> {
    if (request.type !== 'fetch' || request.snapshot < this.loadedIndex) return { type: 'unavailable' }
    const { file, at, offset } = request
    const large = this.#large
    const isKept = large?.location.file === file && large.location.at === at
    const bytes = isKept ? large.bytes : await this.#pages.readForPeer(request)
    if (bytes === 'missing' || request.snapshot < this.loadedIndex) return { type: 'unavailable' }
    if (bytes === 'freed') return { type: 'settled' }
    const end = offset + PART_BYTES_MAX
    if (bytes.length > PART_BYTES_MAX)
      this.#large = end < bytes.length ? { location: request, bytes } : undefined
    return { type: 'part', bytes: bytes.subarray(offset, end) }
  }
}
