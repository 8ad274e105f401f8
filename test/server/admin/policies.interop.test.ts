import { defaultBuild } from '../../interop/conda.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { testPolicies } from './policies.ts'

testPolicies(sharedRabbitMq, { selectsQueueTypes: defaultBuild === 'conda' })
