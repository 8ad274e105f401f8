import { Inject } from '@nestjs/common'
import type { AnyServiceDefinition } from '../rpc/index.ts'

type Injection = PropertyDecorator & ParameterDecorator

/** Token of the `App` that `connect` returned. */
export const FENBU_APP = 'fenbu:app'
/** Token of `app.locks`. */
export const FENBU_LOCKS = 'fenbu:locks'
/** Token of the `Outbox` of `forFeature`. */
export const FENBU_OUTBOX = 'fenbu:outbox'
/** Token of the `Inbox` of `forFeature`. */
export const FENBU_INBOX = 'fenbu:inbox'
/** Token of `app.transactions`. */
export const FENBU_TRANSACTIONS = 'fenbu:transactions'
/** Token of the `Workflows` of the root module. */
export const FENBU_WORKFLOWS = 'fenbu:workflows'

/** Token of a number that differs for each module of `forFeature`. */
export const FEATURE_ID = 'fenbu:feature'

const TOPIC_PREFIX = 'fenbu:topic:'
const STEP_PREFIX = 'fenbu:step:'

/** Token of a service proxy, for `inject` and `overrideProvider`. */
export function serviceToken(service: string | AnyServiceDefinition): string {
  return `fenbu:service:${typeof service === 'string' ? service : service.name}`
}

/** Token of a queue handle. */
export function queueToken(name: string): string {
  return `fenbu:queue:${name}`
}

/** Token of a topic handle. */
export function topicToken(name: string): string {
  return `${TOPIC_PREFIX}${name}`
}

export function isTopicToken(token: unknown): boolean {
  return typeof token === 'string' && token.startsWith(TOPIC_PREFIX)
}

/** True for the token of a service proxy, a queue or a topic. */
export function isHandleToken(token: unknown): boolean {
  return typeof token === 'string' && /^fenbu:(?:service|queue|topic):/.test(token)
}

/** Token of a saga or TCC step. */
export function stepToken(name: string): string {
  return `${STEP_PREFIX}${name}`
}

export function isStepToken(token: unknown): boolean {
  return typeof token === 'string' && token.startsWith(STEP_PREFIX)
}

/** Injects the `App`. */
export function InjectFenbu(): Injection {
  return Inject(FENBU_APP)
}

/** Injects the `Client<T>` of a service that `forFeature` lists. */
export function InjectService(service: string | AnyServiceDefinition): Injection {
  return Inject(serviceToken(service))
}

/** Injects a `Queue` that `forFeature` lists. */
export function InjectQueue(name: string): Injection {
  return Inject(queueToken(name))
}

/** Injects a `Topic` that `forFeature` lists. */
export function InjectTopic(name: string): Injection {
  return Inject(topicToken(name))
}

/** Injects `Locks`, in a module that imports `forFeature({ locks: true })`. */
export function InjectLocks(): Injection {
  return Inject(FENBU_LOCKS)
}

/** Injects `Transactions`, in a module that imports `forFeature({ transactions: true })` or lists `steps`. */
export function InjectTransactions(): Injection {
  return Inject(FENBU_TRANSACTIONS)
}

/** Injects a `Step` that `forFeature` lists. */
export function InjectStep(name: string): Injection {
  return Inject(stepToken(name))
}

/** Injects the `Outbox`, in a module that imports `forFeature({ topics, outbox })`. */
export function InjectOutbox(): Injection {
  return Inject(FENBU_OUTBOX)
}

/** Injects the `Inbox`, in a module that imports `forFeature({ inbox })`. */
export function InjectInbox(): Injection {
  return Inject(FENBU_INBOX)
}

/** Injects `Workflows` in any module, if the root module has the option `workflows`. */
export function InjectWorkflows(): Injection {
  return Inject(FENBU_WORKFLOWS)
}
