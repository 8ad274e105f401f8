import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { describeClientBehaviour } from './client-behaviour.ts'

describeClientBehaviour('RabbitMQ 4', () => startRealRabbitMq(false, 'conda'))
