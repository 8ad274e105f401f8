import { defaultBuild } from '../../interop/conda.ts'
import { sharedRabbitMq } from '../../interop/shared-engines.ts'
import { testTopicPermissions } from './topic-permissions.ts'

testTopicPermissions(sharedRabbitMq, { checksExtraRoutes: defaultBuild === 'conda' })
