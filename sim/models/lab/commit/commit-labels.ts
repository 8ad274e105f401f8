import type { CommitTypes, Envelope } from '../../atomic-commit/commit-types.ts'
import type { Labels } from '../scene.ts'

/** The names that the literature on atomic commit uses. */
const NAMES: Readonly<Record<Envelope['type'], string>> = {
  prepare: 'PREPARE',
  yes: 'VOTE-YES',
  no: 'VOTE-NO',
  'read-only': 'VOTE-READ-ONLY',
  forgotten: 'VOTE-NO',
  commit: 'COMMIT',
  abort: 'ABORT',
  acknowledge: 'ACK',
  inquire: 'DECISION-REQ',
  precommit: 'PRECOMMIT',
  preabort: 'PREABORT',
  'state-request': 'STATE-REQ',
  state: 'STATE',
  'in-charge': 'IN-CHARGE',
}

export const COMMIT_LABELS: Labels<CommitTypes> = {
  message: ({ message }) => (message.type === 'state' ? `STATE(${message.state})` : NAMES[message.type]),
  request: ({ gets }) => `transfer(${gets[0]})`,
}
