import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import { idOf } from '../atomic-commit/node-ids.ts'

/** The id shared by all successive coordinators. Their node is unknown, so messages to it are broadcast. */
export const COORDINATOR: NodeId = idOf('coordinator', 0)
