import { withTimeout } from '../../platform/base/index.ts'
import { type Address, nodeTimers } from '../../platform/host/index.ts'
import { CLIENT_DEFAULTS, type Link } from '../../rpc/client/index.ts'
import { encodeArguments, openLink } from '../consumer/dubbo-client.ts'
import { JavaTypes } from '../types/java-types.ts'
import { instanceOf } from './provider-url.ts'

const SERVICE = 'org.apache.dubbo.metadata.MetadataService'
const METHOD = 'getMetadataInfo'
const TIMEOUT_MS = 5_000

/** Asks an instance for the exports of a revision, on a connection of its own. */
export async function fetchMetadata(
  at: Address & { readonly protocol: string },
  app: string,
  revision: string,
): Promise<unknown> {
  const types = new JavaTypes('metadata', {
    interfaces: { [SERVICE]: { [METHOD]: `Object ${METHOD}(String)` } },
  })
  const [instance] = instanceOf(SERVICE, { ...at, path: SERVICE, params: { group: app } })
  if (instance === undefined) throw new Error(`it cannot be called over ${at.protocol}://`)
  const method = { key: '', service: SERVICE, group: app, version: '1.0.0', method: METHOD }
  const args = encodeArguments(types, SERVICE, METHOD, [revision])
  let link: Link | undefined
  const answer = new Promise((answered, failed) => {
    const reply = { answered, failed, refused: failed, lost: failed, connecting() {}, connected() {} }
    const ready = (): void => void link!.send({ method, args, metadata: {}, timeoutMs: TIMEOUT_MS }, reply)
    const events = { ready, received() {}, drained() {}, goAway() {}, closed: failed }
    link = openLink(
      { ...at, listed: new Map([['', instance]]) },
      events,
      CLIENT_DEFAULTS.maxFrameBytes,
      types,
    )
  })
  try {
    return await withTimeout(nodeTimers, TIMEOUT_MS, answer, () => {
      throw new Error(`no answer within ${TIMEOUT_MS} ms`)
    })
  } finally {
    link?.close()
  }
}
