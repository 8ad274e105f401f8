import { members } from './setups.js'

/** Each row opens, observes and closes its handles, so those methods are no places of their own. */
const OF_EVERY_HANDLE = /^(close|\[Symbol.*|ready|metrics|status|health)$/

/** The methods of fenbu's handles. */
export const isPlace = ({ id, name, isInput, isFunction }) =>
  !isInput && isFunction && /^\S+ \w+\.\w+$/.test(id) && !OF_EVERY_HANDLE.test(name)

const allOf = (module, types) => types.split(' ').map((type) => `${module} ${type}.*`)

export const reasons = {
  'an application calls it at its start, at a deploy or at its end': [
    ...members('app App', 'addMetrics closeOnSignal drain inbox outbox reloadTls workflows'),
    ...members('coordination CoordinationClient', 'addAuth serverVersion'),
    'id IdSources.on',
    'lock Locks.workerNumber',
    'mq Consumer.resize',
    ...members('mq MqClient', 'definitions stopConsuming'),
    ...allOf('nestjs', 'FenbuModule FenbuTransport'),
    'rpc RpcClient.reloadTls',
    ...members('rpc RpcServer', 'drain reloadTls'),
    ...members('transaction Transactions', 'open participant service step stopRecovery'),
    ...members('workflow Workflows', 'define handle schedule'),
    ...members('workflow Workflows', 'define handle'),
  ],
  'it only calls a method that has a row, or shares its state': [
    ...members('app App', 'broadcast ids invoke lock provide transaction'),
    ...members('app App', 'queue topic'),
    'session Sessions.open',
    'transaction Outbox.publishAll',
    ...members('session SessionStore', 'createSession load'),
  ],
  'it only reads or computes': [
    'coordination acl.*',
    'dal DalDialect.position',
    ...members('id Ids', 'open seal'),
    ...members('id SnowflakeIds', 'inspect next open seal'),
    'id ReadyIds.next',
    'kv ApCounter.get',
    ...members('kv ApMap', 'get list'),
    'kv ApRegister.get',
    ...members('kv ApSet', 'has values'),
    'lock Lease.*',
    'mq MessageCodec.*',
    'nestjs FenbuHealthIndicator.*',
    'nestjs RemoteErrorFilter.catch',
    'registry Registry.services',
    'session Sessions.handleOf',
  ],
  'it is a building block or a wire operation, and rows measure the handles that are built on these': [
    'coordination CoordinationClient.call',
    'governance *',
    'lock WorkerNumber.*',
    'mq Channel.*',
    'platform *',
    'protocols *',
    'registry Registry.onInstanceFailure',
    ...allOf('rpc', 'AnyErrorDefinition Credential CurrentCall'),
    ...allOf('rpc', 'DedupeStore DefinedError ErrorDefinition LocalServer MethodDefinition'),

    'rpc ServiceDefinition.*',
    'server *',
    'sql *',

    ...allOf('transaction', 'EventTopic KafkaProducer KyselyInstance MysqlPool Participant PostgresPool'),
    ...allOf('transaction', 'PreparedStore StepFunctions Wal'),
    'transaction File*',
    'transaction Sqlite*',
  ],
  'it is for tests, or frozen': ['testing *', 'kv KvClient.*'],
}
