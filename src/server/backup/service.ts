import type { Files } from '../../platform/base/index.ts'
import {
  type ConnectionHandler,
  hostError,
  type PrefacedProtocol,
  prefacedProtocol,
  type Service,
} from '../../platform/host/index.ts'
import type { PeerCredentials } from '../cluster/peers/index.ts'
import type { DataServer } from '../data-sets/index.ts'
import type { ServerIdentity } from '../directory/identity.ts'
import type { OpenSnapshot } from '../storage/internal.ts'
import type { LastBackup } from './last-backup.ts'

/** The stored state of one replica group. */
export interface SnapshotSource {
  /** Opens a snapshot with everything that was acknowledged before the call. Undefined if the group is empty. */
  openSnapshot(): Promise<OpenSnapshot | undefined>
}

/** The states that a server keeps. A feature that it does not run is undefined. */
export interface ServerParts {
  readonly coordination: SnapshotSource | undefined
  readonly map?: SnapshotSource
  /** Has no store while a cluster waits to create the broker. */
  readonly mq: { readonly store: SnapshotSource | undefined } | undefined
  readonly dataSets: Pick<DataServer, 'cp' | 'ap'> | undefined
  /** Addresses of the other members. Absent on a standalone server. */
  readonly otherMembers?: readonly string[]
}

/** The answer to `REQUEST.STATUS`. Its keys are wire format. */
export interface ServerStatus {
  readonly nodeId: string
  readonly isMember: boolean
  /** Absent while it cannot be measured. */
  readonly disk?: { readonly freeBytes: number; readonly reserveBytes: number }
  /** The exhausted resources. */
  readonly alarms: readonly string[]
  /** Start of the last good backup from this server, as Unix time; 0 if there is none. */
  readonly lastBackupMs: number
}

/** A server, as a backup sees it. */
export interface BackupSource {
  readonly files: Files
  readonly credentials: PeerCredentials
  readonly lastBackup: LastBackup
  identity(): ServerIdentity
  /** Throws if the client may not have it. */
  status(): ServerStatus
  /** Rejects if the server cannot be backed up now. */
  parts(): Promise<ServerParts>
  /** The AP writes that this server has. Undefined until its replica is open. */
  apVector(): readonly { readonly replica: string; readonly sequence: number }[] | undefined
}

const LETTER_F = 0x46
const framing = prefacedProtocol('backup', 'FNBBACK', 1, 'fenbu servers')

/** A preface of its own, followed by an admin session of the peer protocol, whose preface also begins with F. */
export const backupProtocol: PrefacedProtocol = {
  ...framing,
  frameLength: (bytes, start, end) =>
    bytes[start] === LETTER_F ? framing.preface.length : framing.frameLength(bytes, start, end),
}

/** The backup protocol, for a listener. After its preface, a connection is paused until `load` has resolved. */
export function backupService(load: () => Promise<Service['accept']>): Service {
  const service: Service = {
    protocol: backupProtocol,
    recognises: backupProtocol.recognises,
    accept(connection) {
      let handler: ConnectionHandler | undefined
      return {
        frame(bytes, start, end) {
          if (handler) return handler.frame(bytes, start, end)
          if (!backupProtocol.isPreface(bytes, start, end))
            throw hostError(
              'HOST_FRAME_INVALID',
              'a connection must begin with the preface FNBBACK, version 1',
            )
          connection.pause()
          load().then(
            (accept) => {
              handler = accept(connection)
              connection.resume()
            },
            () => connection.destroy(),
          )
        },
        refused: (error) => handler?.refused?.(error),
        drain: () => connection.destroy(),
        closed: (reason) => handler?.closed(reason),
      }
    },
  }
  return { ...service, acceptReserved: service.accept }
}
