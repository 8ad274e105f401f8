import type { InjectionToken, OptionalFactoryDependency } from '@nestjs/common'
import type { DatabaseWork } from '../../app/internal.ts'
import { invalidOption, isUrlObject, optionError } from '../../platform/base/index.ts'
import type { Workflows, WorkflowsOptions } from '../../workflow/index.ts'
import type { ManagedWorkflows } from '../../workflow/internal.ts'

/** The options of `openWorkflows`, and the client of the database. */
export interface FenbuWorkflowsOptions extends WorkflowsOptions {
  /** The ORM's client. `forRoot` also takes its token from a global module, such as `PrismaService` or `DataSource`. */
  readonly client: object | InjectionToken
}

/** The value of `FENBU_WORKFLOWS` without the option. Nest needs the provider before a factory has returned the options. */
export const NO_WORKFLOWS: Pick<Workflows, 'define' | 'schedule' | 'handle'> = {
  define() {
    throw missingOption('workflows.define')
  },
  handle() {
    throw missingOption('workflows.handle')
  },
  schedule() {
    throw missingOption('workflows.schedule')
  },
}

/** Opens the value of `FENBU_WORKFLOWS`, which executes nothing yet. */
export async function provideWorkflows(
  databaseWork: DatabaseWork,
  options: FenbuWorkflowsOptions,
): Promise<ManagedWorkflows> {
  if (!options?.client)
    throw invalidOption('FenbuModule', 'workflows', options, 'an object such as { client: DataSource }')
  const { client, ...more } = options
  if (isToken(client))
    throw optionError(
      'OPTION_INVALID',
      'FenbuModule.forRootAsync: workflows.client is an injection token; list the token in inject, and return the client that the factory receives',
    )

  return await databaseWork.workflows('FenbuModule: workflows', client, more)
}

/** The client of Knex is a function too, but only a class has a read-only `prototype`. */
export function isToken(client: unknown): client is InjectionToken {
  if (typeof client !== 'function') return typeof client === 'string' || typeof client === 'symbol'
  return Object.getOwnPropertyDescriptor(client, 'prototype')?.writable === false
}

/**
 * The entry of `inject` for the token of a client. Nest prints a token that it cannot resolve, and a URL in its place may have
 * a password. So a URL is optional, and the factory reports the missing client.
 */
export function clientDependency(token: InjectionToken): InjectionToken | OptionalFactoryDependency {
  const isUrl = typeof token === 'string' ? token.includes('://') : isUrlObject(token)
  return isUrl || token === null ? { token, optional: true } : token
}

export function missingOption(user: string): Error {
  return optionError(
    'OPTION_INVALID',
    `${user} needs the option workflows of FenbuModule, as in forRoot({ workflows: { client: DataSource } })`,
  )
}
