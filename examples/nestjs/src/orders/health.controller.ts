import { Controller, Get } from '@nestjs/common'
import { type HealthCheckResult, HealthCheckService } from '@nestjs/terminus'
import { FenbuHealthIndicator } from 'fenbu/nestjs'

@Controller('ready')
export class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly fenbu: FenbuHealthIndicator,
  ) {}

  @Get()
  ready(): Promise<HealthCheckResult> {
    return this.health.check([() => this.fenbu.isReady()])
  }
}
