// Dubbo carries the lane of a call in the attachment `dubbo.tag`, and fenbu in the metadata `routing-tag`.
import { type Metadata, TAG_KEY } from '../rpc/core/index.ts'

/** The name of the attachment, and of the URL parameter of a provider's static tag. */
export const DUBBO_TAG = 'dubbo.tag'
/** With `true`, untagged providers do not stand in for a missing lane. As in Dubbo, nested calls do not inherit it. */
const FORCE_TAG = 'dubbo.force.tag'

/** The lane that a caller asks for in Dubbo's terms. */
export function laneOf(metadata: Metadata): { tag: string | undefined; tagRequired: boolean } {
  return { tag: metadata[DUBBO_TAG] || undefined, tagRequired: metadata[FORCE_TAG]?.toLowerCase() === 'true' }
}

/** Names the lane of an outgoing call in Dubbo's attachment. */
export function withDubboTag(metadata: Metadata): Metadata {
  const tag = metadata[TAG_KEY]
  if (tag === metadata[DUBBO_TAG]) return metadata
  const { [DUBBO_TAG]: _replaced, ...others } = metadata
  return tag === undefined ? others : { ...others, [DUBBO_TAG]: tag }
}

/** Puts an incoming call in its lane, which the handler's own calls inherit. */
export function withRoutingTag(metadata: Metadata): Metadata {
  const tag = metadata[DUBBO_TAG]
  return tag ? Object.assign(Object.create(null), metadata, { [TAG_KEY]: tag }) : metadata
}
