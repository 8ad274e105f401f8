import { assert } from '../../../../src/platform/base/index.ts'
import { ByteReader, ByteWriter } from '../../../../src/platform/bytes/index.ts'
import type { Entry } from '../../../../src/protocols/consensus/index.ts'
import {
  ANY_VERSION,
  CREATE_FLAGS,
  OPEN_ACL,
  operations as op,
  PASSWORD_BYTES,
} from '../../../../src/protocols/zookeeper/index.ts'
import { CommandBatch, CoordinationMachine } from '../../../../src/server/coordination/core/index.ts'
import type { LogMachine } from '../../replicated-log/log-machine.ts'
import { NO_OUTPUT } from '../../tree/tree-machine.ts'
import { textOf } from './log-view.ts'

const PATH = '/config'
const SESSION = 1n

/** The displayed state of a znode. */
export interface ZnodeView {
  readonly path: string
  readonly value: string
  readonly version: number
}

/** The coordination server's state machine, which applies each written value to one znode: `create`, then `setData`. */
export class ZnodeMachine implements LogMachine {
  readonly #machine = new CoordinationMachine()
  #writes = 0
  /** The lab takes no snapshots. */
  readonly state: undefined

  get znode(): ZnodeView | undefined {
    const node = this.#machine.tree.get(PATH)
    if (node === undefined) return undefined
    const image = new ByteWriter()
    node.writeImage(image)
    const { data, stat } = op.getData.reply.read(new ByteReader(image.view()))
    return { path: PATH, value: new TextDecoder().decode(data!), version: stat.version }
  }

  apply(entry: Entry): number {
    const batch = new CommandBatch()
    const request = new ByteWriter()
    const data = new TextEncoder().encode(textOf(entry))
    const isFirst = this.#writes++ === 0
    if (isFirst) {
      batch.connect({ sessionId: SESSION, password: new Uint8Array(PASSWORD_BYTES), timeoutMs: 1, ticket: 0 })
      this.#machine.apply({ ...entry, data: batch.take() }, NO_OUTPUT)
      op.create.request.write(request, { path: PATH, data, acl: OPEN_ACL, flags: CREATE_FLAGS.PERSISTENT })
    } else op.setData.request.write(request, { path: PATH, data, version: ANY_VERSION })
    const { code } = isFirst ? op.create : op.setData
    batch.operation(this.#machine.session(SESSION)!, 1, this.#writes, code, request.view())
    this.#machine.apply({ ...entry, data: batch.take() }, NO_OUTPUT)
    return entry.index
  }

  read(): undefined {
    return undefined
  }

  restore(): never {
    assert(false, 'the lab takes no snapshots')
  }

  copy(): never {
    assert(false, 'the lab is not explored')
  }
}
