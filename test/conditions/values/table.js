// A value or key arrives equal or converted as documented, or else its sender gets a refusal.
// `kinds.js` has the conditions and the check of each kind of row.

export const isPlace = ({ isInput, isData }) => isInput && isData

export const conditionsOf = (row) => row.conditions

export const check = (row, condition) => row.check(condition)

export const reasons = {
  'it stays in the process': [
    'governance *',
    'lock *',
    'mq nonRetryable(error)',
    'mq retryAfter(error)',
    'platform *',
    'rpc FallbackAnswer.value',
    'rpc declareOutcome(error)',
    'testing *',
    'transaction Inbox.guard*',
    'transaction Inbox.idempotent(context)',
    'transaction Transactions.guarded(values)',
    'transaction Transactions.idempotent(context)',
    'transaction stepHandler*',
    'transaction Tx*',
  ],
  'it is a handle, a name or a definition, and no data': [
    'app connect(to)',
    'dal DialectOptions.columns',
    'id *',
    'kv ApOptions.type',
    'mq Channel.*',
    'mq MqClient.queue(name)',
    'mq MqClient.topic(name)',
    'nestjs FenbuTransport.on(_listener)',
    'rpc AnyErrorDefinition.*',
    'rpc callback(definition)',
    'rpc define*',
    'rpc Define*',
    'rpc ErrorDefinition.is(error)',
    'rpc ProvideOptions.*',
    'rpc RpcServer.provide(implementation)',
    'rpc ServiceDefinition.*',
    'rpc ServiceOptions.idempotent',
    'transaction Inbox.keyed(tx)',
    'transaction Inbox.once(tx)',
    'transaction open*',
    'transaction Outbox.publish(tx)',
    'transaction Outbox.publishAll(tx)',
    'transaction Transaction.use(database)',
    'workflow openWorkflows(client)',
    'workflow StartOptions.tx',
  ],
  'it is another way into the encoder of a row': [
    'dubbo *',
    'kv ApSet.delete(element)',
    'kv CpOperation.value',
    'mq MessageCodec.encode(value)',
    'rpc CallResult.value',
    'rpc Interceptor*',
    'rpc PassedFunction*',
    'rpc Remote*',
    'rpc RpcClient.*',
    'session *',
    'transaction EventTopic.*',
    'transaction StepFunctions.*',
    'workflow ActionCall.progress(value)',
    'workflow Flow.continueWith(input)',
  ],
  'only its digest is stored': [
    'transaction Inbox.idempotent(message)',
    'transaction InboxDelivery.message',
    'transaction Transactions.idempotent(message)',
  ],
  'it goes to the driver of a database unchanged': [
    'transaction KyselyInstance.*',
    'transaction OrmClient.*',
    'transaction PostgresPool.*',
    'transaction Sqlite*',
  ],
  'it is internal': [
    'coordination CoordinationClient.call(request)',
    'protocols *',
    'transaction Busy.*',
    'transaction FileWriter.*',
    'transaction PreparedStore.*',
  ],
}
