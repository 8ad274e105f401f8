import type { FenbuError } from '../../../../platform/base/index.ts'
import type { DialWorld } from '../../../../platform/host/index.ts'
import type { Member } from '../../../../protocols/consensus/index.ts'
import type { LocalPeer } from './outbound-connection.ts'
import { PeerLink, type PeerLinkOwner } from './peer-link.ts'
import type { ResolvedPeerOptions } from './peer-options.ts'

export interface MemberLinksOwner {
  /** Called when the data link of that name has opened, or the main link without a name. */
  opened(dataLink: string | undefined): void
  /** Called when the main link has closed, and the data links with it. The last messages may have been lost. */
  lost(): void
  /** Called when the main link fails with a different error code than the last time. */
  failing(reason: FenbuError): void
}

export interface MemberLinksSetup {
  readonly local: LocalPeer
  readonly world: DialWorld
  readonly options: ResolvedPeerOptions
  readonly owner: MemberLinksOwner
  /** Names of the data links that this node needs. */
  readonly dataLinks: ReadonlySet<string>
}

/**
 * The outbound links to one member (ADR 0211). Bytes wait for earlier bytes of the same TCP connection, also in the kernel,
 * where nothing can reorder them. So the main link carries only small messages, each replica group sends its entries over
 * a data link of its own, and snapshots have one more.
 *
 * The main link decides whether the member is reachable. The data links exist only while it is open.
 */
export class MemberLinks {
  readonly main: PeerLink
  readonly #member: Member
  readonly #setup: MemberLinksSetup
  readonly #data = new Map<string, PeerLink>()
  #snapshot: PeerLink | undefined
  #isClosed = false
  #dropped = 0

  constructor(member: Member, setup: MemberLinksSetup) {
    this.#member = member
    this.#setup = setup

    const { local, world, options, owner } = setup
    this.main = new PeerLink(member.id, member.address, 'log', local, world, options, {
      reachable: () => {
        this.syncDataLinks()
        owner.opened(undefined)
      },
      lost: () => {
        this.syncDataLinks()
        owner.lost()
      },
      failing: (reason) => owner.failing(reason),
    })
  }

  /** The snapshot link, which is opened on first use. */
  get snapshot(): PeerLink {
    this.#snapshot ??= this.#bulkLink({})
    return this.#snapshot
  }

  /** Number of messages dropped because their link was down or its queue was full. */
  get dropped(): number {
    return this.#dropped
  }

  /** The last connection error of the main link or a data link. Undefined while none has failed. */
  get problem(): FenbuError | undefined {
    return [this.main, ...this.#data.values()].find(({ problem }) => problem)?.problem
  }

  /** The data link of that name, or the main link without a name. Undefined while the main link is down. */
  link(dataLink: string | undefined): PeerLink | undefined {
    return dataLink === undefined ? this.main : this.#data.get(dataLink)
  }

  send(dataLink: string | undefined, group: string, payload: Uint8Array): void {
    if (!this.link(dataLink)?.send(group, payload)) this.#dropped++
  }

  /**
   * Sends over the main link, but only while the data link delivers too. Otherwise the heartbeats of a leader that cannot
   * replicate would keep its followers from replacing it.
   */
  sendAhead(dataLink: string | undefined, group: string, payload: Uint8Array): void {
    if (!this.link(dataLink)?.isDelivering || !this.main.send(group, payload)) this.#dropped++
  }

  /** Opens the data links that are needed, and closes the others. */
  syncDataLinks(): void {
    if (this.#isClosed) return
    const { dataLinks, owner } = this.#setup
    const { isOpen } = this.main

    for (const [name, link] of [...this.#data]) {
      if (isOpen && dataLinks.has(name)) continue
      this.#data.delete(name)
      // The requests on a link to a lost member must end before a new link carries later ones.
      if (isOpen) link.close(false)
      else link.destroy()
    }

    if (!isOpen) return
    for (const name of dataLinks)
      if (!this.#data.has(name)) this.#data.set(name, this.#bulkLink({ reachable: () => owner.opened(name) }))
  }

  /** Closes all links. With `gracefully`, pending requests are answered first. */
  close(gracefully: boolean): void {
    this.#isClosed = true
    for (const link of [...this.#data.values(), this.#snapshot, this.main]) link?.close(gracefully)
  }

  /** Its failures need no report: a member that refuses this node also refuses the main link. */
  #bulkLink(owner: PeerLinkOwner): PeerLink {
    const { id, address } = this.#member
    const { local, world, options } = this.#setup
    return new PeerLink(id, address, 'bulk', local, world, options, owner)
  }
}
