import { defaultBuild } from '../interop/conda.ts'
import { describeManagedPlan } from './managed-plan.ts'

describeManagedPlan(defaultBuild)
