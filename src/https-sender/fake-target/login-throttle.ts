/**
 * Limits the wrong passwords of one user, as a target server does: five at once, and then one every 12 s. A wrong password that
 * was tried in the last minute, and a right one that was accepted before, are answered from memory and do not count.
 */
const BURST = 5;
const REFILL_MS = 12_000;
const REMEMBER_WRONG_MS = 60_000;

export class LoginThrottle {
  private attempts = BURST;
  private countedMs: number | undefined;
  private isAccepted = false;
  private readonly refusedMs = new Map<string, number>();

  constructor(private rightPassword: string) {}

  /** Judges a login. `rightPassword` is the user's current password. */
  judge(password: string, rightPassword: string, nowMs: number): 'accepted' | 'refused' | 'throttled' {
    if (rightPassword !== this.rightPassword) {
      this.rightPassword = rightPassword;
      this.isAccepted = false;
      this.refusedMs.clear();
    }
    const isRight = password === rightPassword;
    if (isRight && this.isAccepted) return 'accepted';
    if (nowMs - (this.refusedMs.get(password) ?? Number.NEGATIVE_INFINITY) < REMEMBER_WRONG_MS) return 'refused';
    this.attempts = Math.min(BURST, this.attempts + (nowMs - (this.countedMs ?? nowMs)) / REFILL_MS);
    this.countedMs = nowMs;
    if (this.attempts < 1) return 'throttled';
    if (isRight) {
      this.isAccepted = true;
      return 'accepted';
    }
    this.attempts--;
    this.refusedMs.set(password, nowMs);
    return 'refused';
  }
}
