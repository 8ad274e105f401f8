import { promisify } from 'node:util'
import { Body, Controller, createParamDecorator, Post, Req, UnauthorizedException } from '@nestjs/common'
import { Matches } from 'class-validator'
import type { Request } from 'express'

declare module 'express-session' {
  interface SessionData {
    userId: string
  }
}

/** The name of the customer who is logged in. */
export const Customer = createParamDecorator((_, context) => {
  const { userId } = context.switchToHttp().getRequest<Request>().session
  if (userId === undefined) throw new UnauthorizedException('log in first')
  return userId
})

class LoginRequest {
  @Matches(/^[\w-]{1,64}$/) name!: string
}

@Controller('login')
export class LoginController {
  /** A real application checks a password here. */
  @Post()
  async logIn(@Body() { name }: LoginRequest, @Req() request: Request): Promise<void> {
    await promisify(request.session.regenerate).call(request.session)
    request.session.userId = name
    // express-session would save after the response has begun, when a failure can no longer change its status.
    await promisify(request.session.save).call(request.session)
  }
}
