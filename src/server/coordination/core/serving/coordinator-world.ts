import type { World } from '../../../../platform/base/index.ts'

/** The environment that a coordinator needs from its host. */
export interface CoordinatorWorld extends Pick<World, 'clock' | 'timers' | 'random'> {
  /** Runs the action after the pending I/O has been processed. */
  soon(action: () => void): void
  /** Base64 SHA-1 of the bytes, for digest identities. */
  sha1(bytes: Uint8Array): string
  /** Checks a password against a slow hash of `requireAuth`, for the client at `host:port`. Never rejects. */
  verifyPassword?(password: string, hash: string, client: string): Promise<boolean>
}
