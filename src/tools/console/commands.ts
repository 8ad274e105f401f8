// The command line that does the same as an action. Its URLs have no passwords, and names are never changed.

import { hideSecrets, stringifyExactJson } from '../../platform/base/index.ts'
import { type CommandFlags, shellCommand } from '../../platform/base/internal.ts'
import {
  commandUrlOf,
  type Inspector,
  parseArguments,
  type Source,
  targetFlags,
  tlsFor,
  urlsOf,
} from '../inspect/index.ts'
import type { ActionName, Actions } from './api.ts'

type CommandTable = {
  readonly [Name in ActionName]: (request: Actions[Name]['request']) => string | undefined
}

export const DEAD_LETTERS_DEFAULT = 200

/** `tlsFlags` are the console's own `--tls-…` flags, by name. A command is undefined if no shell can pass its arguments. */
export function commandsOf(inspector: Inspector, tlsFlags: CommandFlags): CommandTable {
  const { settings } = inspector
  const { isDubbo: dubbo, hasTlsProviders, schema } = settings
  const at = (source: Exclude<Source, 'outbox' | 'workflows'>): CommandFlags => ({
    url: settings.urls[source]?.map(commandUrlOf).join(),
    ...(tlsFor(settings, urlsOf(settings, source)[0]).tls && tlsFlags),
  })
  return {
    call({ service, method, args, version: range, group }) {
      // The command is logged, and only the arguments of a call can hold a password that the operator has typed.
      const texts = parseArguments(args).map((value) => hideSecrets(stringifyExactJson(value)!.text))
      return shellCommand('fenbu call', [service, method, ...texts], {
        range,
        group,
        dubbo,
        'tls-providers': hasTlsProviders,
        'provider-credentials-file': settings.providerCredentialsFile,
        ...at('registry'),
      })
    },
    'read-dead-letters': ({ queue, count = DEAD_LETTERS_DEFAULT }) =>
      shellCommand('fenbu mq get', [`${queue}.dead`], { count, errors: true, ...at('mq') }),
    replay: ({ queue, group, limit, rate, dryRun }) =>
      shellCommand('fenbu mq replay', [`${queue}.dead`], {
        reason: group?.reason,
        'error-group': group?.error,
        limit,
        rate,
        'dry-run': dryRun,
        ...at('mq'),
      }),
    resolve({ id, resolution, dryRun }) {
      const database = Object.entries(settings.databases).map(([name, url]) => `${name}=${commandUrlOf(url)}`)
      const targets = { ...at('log'), database, schema }
      if (dryRun)
        return resolution === 'recover'
          ? shellCommand('fenbu tx list', [], targets)
          : shellCommand('fenbu tx show', [id], targets)
      return shellCommand('fenbu tx resolve', [], {
        ...(resolution !== 'recover' && { [resolution]: id }),
        ...targets,
      })
    },
    restart: ({ database, workflow, id }) =>
      shellCommand('fenbu workflow restart', [id], {
        workflow,
        ...targetFlags(inspector.workflowsNamed(database), schema),
      }),
    cancel: ({ database, workflow, id }) =>
      shellCommand('fenbu workflow cancel', [id], {
        workflow,
        ...targetFlags(inspector.workflowsNamed(database), schema),
        yes: true,
      }),
    trigger: ({ database, workflow }) =>
      shellCommand(
        'fenbu workflow trigger',
        [workflow],
        targetFlags(inspector.workflowsNamed(database), schema),
      ),
    retry({ database, messageIds }) {
      const { url, dialect } = inspector.outboxNamed(database)
      return shellCommand('fenbu outbox retry', messageIds ?? [], {
        failed: !messageIds,
        url: commandUrlOf(url),
        schema: dialect === 'postgres' ? schema : undefined,
      })
    },
  }
}
