import { isFenbuError } from '../../platform/base/index.ts'
import { failureOf, type Inspector, type Source } from '../inspect/index.ts'
import {
  type ActionEvent,
  type ActionName,
  type Actions,
  DEAD_LETTERS_MAX,
  type LoggedAction,
} from './api.ts'
import { commandsOf, DEAD_LETTERS_DEFAULT } from './commands.ts'
import { consoleError } from './errors.ts'
import { Fields } from './fields.ts'

interface Running {
  /** Aborts when the client disconnects or the console stops. */
  readonly signal: AbortSignal
  onProgress(read: number, total: number): void
}

interface Definition<Name extends ActionName> {
  readonly source: Source
  parse(fields: Fields): Actions[Name]['request']
  /** Actions with the same subject exclude each other: one would not see the messages that the other holds. */
  subjectOf?(request: Actions[Name]['request']): string
  run(
    inspector: Inspector,
    request: Actions[Name]['request'],
    running: Running,
  ): Promise<Actions[Name]['result']>
}

/** A validated request. */
export interface Action {
  /** Undefined if no shell can pass the arguments. The action can run all the same. */
  readonly command: string | undefined
  /** Passes the events to `send`. Never rejects. */
  run(send: (event: ActionEvent) => void, signal: AbortSignal): Promise<void>
}

const ARGUMENTS_MAX = 256 * 1024
const MESSAGE_IDS_MAX = 500
const LOGGED_MAX = 100
/** Longest command in the log. */
const LOGGED_LENGTH_MAX = 2_000
/** Stands for the command in the log and in events. A shell reads it as a comment. */
const NO_COMMAND = '# no equivalent command'
/** Least time between two events of progress, in ms. */
const PROGRESS_MS = 100

const DEFINITIONS: { readonly [Name in ActionName]: Definition<Name> } = {
  call: {
    source: 'registry',
    parse: (fields) => ({
      service: fields.text('service'),
      method: fields.text('method'),
      args: fields.text('args', ARGUMENTS_MAX),
      ...fields.optional('version', fields.text),
      ...fields.optional('group', fields.text),
    }),
    run: (inspector, request, { signal }) => inspector.call(request, signal),
  },
  'read-dead-letters': {
    source: 'mq',
    parse: (fields) => ({
      queue: fields.text('queue'),
      ...fields.optional('count', (name) => fields.count(name, DEAD_LETTERS_MAX)),
    }),
    subjectOf: ({ queue }) => `queue ${queue}`,
    run: (inspector, { queue, count = DEAD_LETTERS_DEFAULT }) => inspector.readDeadLetters(queue, count),
  },
  replay: {
    source: 'mq',
    parse: (fields) => ({
      queue: fields.text('queue'),
      ...fields.optional('group', (name) =>
        fields.object(name, (group) => ({
          reason: group.oneOf('reason', ['failed', 'expired', 'overflow']),
          error: group.text('error'),
        })),
      ),
      ...fields.optional('limit', fields.count),
      ...fields.optional('rate', (name) => fields.count(name, 10_000_000)),
      dryRun: fields.oneOf('dryRun', [true, false]),
    }),
    subjectOf: ({ queue }) => `queue ${queue}`,
    run: (inspector, request, { onProgress, signal }) => inspector.replay(request, onProgress, signal),
  },
  resolve: {
    source: 'log',
    parse: (fields) => ({
      id: fields.text('id'),
      resolution: fields.oneOf('resolution', [
        'recover',
        'roll-back-unknown',
        'commit-unknown',
        'commit-branch',
        'roll-back-branch',
        'repaired',
        'steps-resolved',
      ]),
      dryRun: fields.oneOf('dryRun', [true, false]),
    }),
    subjectOf: () => 'the decision log',
    run: (inspector, request) => inspector.resolve(request),
  },
  retry: {
    source: 'outbox',
    parse: (fields) => ({
      database: fields.text('database'),
      ...fields.optional('messageIds', (name) => fields.texts(name, MESSAGE_IDS_MAX)),
    }),
    subjectOf: ({ database }) => `the outbox of ${database}`,
    run: async (inspector, request) => ({ due: await inspector.retry(request) }),
  },
  restart: changeOfRun('restart'),
  cancel: changeOfRun('cancel'),
  trigger: {
    source: 'workflows',
    parse: (fields) => ({ database: fields.text('database'), workflow: fields.text('workflow') }),
    run: (inspector, { database, workflow }) =>
      inspector.changeRuns(database, async (operator, signal) => ({
        id: (await operator.trigger(workflow, {}, signal)).id,
      })),
  },
}

function changeOfRun<Name extends 'restart' | 'cancel'>(change: Name): Definition<Name> {
  return {
    source: 'workflows',
    parse: (fields) => ({
      database: fields.text('database'),
      workflow: fields.text('workflow'),
      id: fields.text('id'),
    }),
    run: (inspector, { database, workflow: name, id }) =>
      inspector.changeRuns(database, async (operator, signal) => ({
        state: await operator[change]({ name, id }, signal),
      })),
  }
}

export function isActionName(name: string): name is ActionName {
  return Object.hasOwn(DEFINITIONS, name)
}

/** Validates, runs and logs actions. */
export class ActionRunner {
  /** Newest first. */
  readonly log: LoggedAction[] = []
  readonly #inspector: Inspector
  readonly #commands: ReturnType<typeof commandsOf>
  readonly #onLogged: (entry: LoggedAction) => void
  readonly #busy = new Set<string>()

  constructor(
    inspector: Inspector,
    tlsFlags: Readonly<Record<string, string | undefined>>,
    onLogged: (entry: LoggedAction) => void,
  ) {
    this.#inspector = inspector
    this.#commands = commandsOf(inspector, tlsFlags)
    this.#onLogged = onLogged
  }

  /** Throws `CONSOLE_REQUEST_INVALID`, `CLI_ARGUMENT_INVALID` or `INSPECT_…`. */
  prepare<Name extends ActionName>(name: Name, body: unknown): Action {
    const { source, parse, subjectOf, run }: Definition<Name> = DEFINITIONS[name]
    const request = Fields.parse(body, parse)
    const command = this.#commands[name](request)
    const subject = subjectOf?.(request)
    return {
      command,
      run: async (send, signal) => {
        const finish = this.#begin(name, command ?? NO_COMMAND)
        send({ type: 'started', command: command ?? NO_COMMAND })
        let sentMs = Number.NEGATIVE_INFINITY
        const onProgress = (read: number, total: number): void => {
          if (read < total && performance.now() - sentMs < PROGRESS_MS) return
          sentMs = performance.now()
          send({ type: 'progress', read, total })
        }
        try {
          const result = await this.#alone(subject, () =>
            run(this.#inspector, request, { signal, onProgress }),
          )
          finish('done')
          send({ type: 'done', result })
        } catch (error) {
          const isOfSource =
            isFenbuError(error) &&
            /UNREACHABLE$|^TX_UNAVAILABLE$/.test(error.code) &&
            error.code !== 'RPC_UNREACHABLE'
          const failure = failureOf(error, isOfSource ? source : undefined)
          finish(failure.code)
          send({
            type: 'failed',
            failure: { ...failure, outcome: isFenbuError(error) ? error.outcome : 'unknown' },
          })
        }
      },
    }
  }

  async #alone<Result>(subject: string | undefined, run: () => Promise<Result>): Promise<Result> {
    if (subject === undefined) return await run()
    if (this.#busy.has(subject)) throw consoleError('CONSOLE_BUSY', `another action is running on ${subject}`)
    this.#busy.add(subject)
    return await run().finally(() => this.#busy.delete(subject))
  }

  /** Logs the start of an action. Returns the function that logs its outcome. */
  #begin(action: ActionName, whole: string): (outcome: string) => void {
    const command =
      whole.length > LOGGED_LENGTH_MAX
        ? `${whole.slice(0, LOGGED_LENGTH_MAX)}… (${whole.length} characters)`
        : whole
    const entry = { atMs: Date.now(), action, command, outcome: 'running' }
    if (this.log.unshift(entry) > LOGGED_MAX) this.log.pop()
    this.#onLogged({ ...entry })
    return (outcome) => {
      entry.outcome = outcome
      this.#onLogged({ ...entry, atMs: Date.now() })
    }
  }
}
