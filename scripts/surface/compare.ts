/**
 * Compares the types of a release with today's types, and describes each difference that can break a program. The compiler's own
 * assignability is not enough: it accepts the removal of an option, and it refuses a new kind of event.
 */
import ts from 'typescript';

/** Whether a program receives a value from isthmus, supplies it to isthmus, or only names its type. */
type Role = 'received' | 'supplied' | 'named';

/** The roles in which a type of the release has been compared with one of today. */
type Seen = Map<ts.Type, Map<ts.Type, Set<Role>>>;

const ROLE_OF_ARGUMENTS = { received: 'supplied', supplied: 'received', named: 'named' } as const;

/** Types that programs supply only after they have received them from isthmus. They may get new required members. */
const MADE_BY_ISTHMUS =
  /^(.*(Status|Report|Counters|State)|Replicator|Supervisor|Broker(Topic)?|LayoutController|TopicCreator|RemoteSender|Entry|Lmdb(Store|Topic)|PulsarClient|TopicRequests|(Pausable)?Members|ResolvedControllerOptions)$/;

/** Printing a type is slow, and each release is compared with the same types of today. */
const TEXTS = new WeakMap<ts.Type, string>();

export class Comparison {
  readonly findings = new Set<string>();

  constructor(
    private readonly checker: ts.TypeChecker,
    /** The record of the release. Types from other files belong to Node or to packages. */
    private readonly record: ts.SourceFile,
    private readonly seen: Seen = new Map(),
  ) {}

  /** Compares everything that the record exports with the exports of today's entry point. */
  exports(entryPoint: string, today: ts.SourceFile | undefined): void {
    const { checker } = this;
    const current = new Map(today === undefined ? [] : this.exportsOf(today).map((one) => [one.name, one]));
    for (const old of this.exportsOf(this.record)) {
      const now = current.get(old.name);
      const [before, after] = [this.resolved(old), now && this.resolved(now)];
      if (now === undefined || after === undefined || isHidden(after)) {
        this.findings.add(`${entryPoint}: ${old.name} is gone`);
        continue;
      }
      if (before.flags & ts.SymbolFlags.Type) {
        const [a, b] = [checker.getDeclaredTypeOfSymbol(before), checker.getDeclaredTypeOfSymbol(after)];
        if (after.flags & ts.SymbolFlags.Type) this.types(a, b, 'named', old.name);
        else this.findings.add(`${entryPoint}: ${old.name} is no longer a type`);
      }
      if (!this.isValue(old)) continue;
      if (!this.isValue(now)) this.findings.add(`${entryPoint}: ${old.name} is no longer a value`);
      else this.types(checker.getTypeOfSymbol(before), checker.getTypeOfSymbol(after), 'received', old.name);
    }
  }

  private exportsOf(file: ts.SourceFile): readonly ts.Symbol[] {
    const module = this.checker.getSymbolAtLocation(file);
    return module === undefined ? [] : this.checker.getExportsOfModule(module);
  }

  private resolved(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? this.checker.getAliasedSymbol(symbol) : symbol;
  }

  private isValue(symbol: ts.Symbol | undefined): boolean {
    if (symbol === undefined || symbol.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration)) return false;
    if (symbol.flags & ts.SymbolFlags.Value) return true;
    return (symbol.flags & ts.SymbolFlags.Alias) !== 0 && this.isValue(this.checker.getImmediateAliasedSymbol(symbol));
  }

  private types(old: ts.Type, now: ts.Type, given: Role, place: string): void {
    const name = this.nameOf(old);
    const isMade =
      name !== undefined && (MADE_BY_ISTHMUS.test(name) || (old.symbol?.flags ?? 0) & ts.SymbolFlags.Class);
    const role = isMade ? 'received' : given;
    if (old === now || (old.flags | now.flags) & (ts.TypeFlags.Any | ts.TypeFlags.Instantiable)) return;
    if ((role === 'supplied' ? now : old).flags & (ts.TypeFlags.Unknown | ts.TypeFlags.Void)) return;
    if (old.isUnion() || now.isUnion() || !isObject(old) || !isObject(now)) {
      if (name === undefined || this.isNew(old, now, role)) this.alternatives(old, now, role, name ?? place);
    } else if (this.isForeign(old)) this.foreign(old, now, role, place);
    else if (role === 'supplied' && this.isBuiltIn(now))
      this.findings.add(`${place} is no longer ${name ?? 'the same'}`);
    else if (this.isNew(old, now, role)) this.objects(old, now, role, name ?? place);
  }

  private isNew(old: ts.Type, now: ts.Type, role: Role): boolean {
    const pairs = this.seen.get(old) ?? new Map<ts.Type, Set<Role>>();
    const roles = pairs.get(now) ?? new Set<Role>();
    this.seen.set(old, pairs.set(now, roles));
    return roles.size < roles.add(role).size;
  }

  /** The name under which the record declares a type. */
  private nameOf(type: ts.Type): string | undefined {
    const isNamed = (symbol: ts.Symbol | undefined) =>
      symbol?.declarations?.[0]?.getSourceFile() === this.record && symbol.flags & ts.SymbolFlags.Type;
    const name = [type.aliasSymbol, type.symbol].find(isNamed)?.name;
    return name?.startsWith('__') ? undefined : name?.replace(/_\d+$/, '');
  }

  private isBuiltIn({ symbol }: ts.Type): boolean {
    const isInterface = ((symbol?.flags ?? 0) & ts.SymbolFlags.Interface) !== 0;
    return isInterface && symbol.declarations?.[0]?.getSourceFile().hasNoDefaultLib === true;
  }

  private isForeign(type: ts.Type): boolean {
    if (this.checker.isTupleType(type)) return true;
    const isNominal = (type.symbol?.flags ?? 0) & (ts.SymbolFlags.Interface | ts.SymbolFlags.Class);
    return isNominal !== 0 && type.symbol.declarations?.[0]?.getSourceFile() !== this.record;
  }

  /** Every alternative of a union must still exist. A union that programs receive may grow by alternatives of the same kind. */
  private alternatives(old: ts.Type, now: ts.Type, role: Role, place: string): void {
    const { checker } = this;
    const [olds, nows] = [old.isUnion() ? old.types : [old], now.isUnion() ? now.types : [now]];
    const kindOf = (type: ts.Type) =>
      isObject(type) ? 'an object' : this.textOf(checker.getBaseTypeOfLiteralType(type));
    for (const one of olds) {
      // The type parameters of two declarations are never assignable to each other.
      if (one.isTypeParameter() && nows.some((other) => other.isTypeParameter())) continue;
      // Neither are conditional types on those parameters, so their texts must be equal.
      const isConditional = (one.flags & ts.TypeFlags.Conditional) !== 0;
      if (isConditional && nows.some((other) => this.textOf(other) === this.textOf(one))) continue;
      const match = isObject(one) ? this.closest(one, nows.filter(isObject)) : undefined;
      if (match !== undefined) this.types(one, match, role, `${place}${olds.length > 2 ? this.tagOf(one) : ''}`);
      else if (role !== 'supplied' && !isObject(one) && !(one.isLiteral() && olds.length > 1)) continue;
      else if (isObject(one) || !checker.isTypeAssignableTo(one, now)) {
        this.findings.add(`${place} can no longer be ${this.tagOf(one) || checker.typeToString(one)}`);
      }
    }
    if (role !== 'received') return;
    const kinds = new Set(olds.map(kindOf));
    for (const one of nows) if (!kinds.has(kindOf(one))) this.findings.add(`${place} can now be ${kindOf(one)}`);
  }

  /** The literal members that distinguish an alternative from the others, such as `{type: "sent"}`. */
  private tagOf(type: ts.Type): string {
    const tags = isObject(type) ? this.tagsOf(type) : [];
    return tags.map(([name, value]) => `{${name}: ${this.textOf(value)}}`).join('');
  }

  private tagsOf(type: ts.Type): readonly (readonly [string, ts.Type])[] {
    const members = type.getProperties().map((one) => [one.name, this.checker.getTypeOfSymbol(one)] as const);
    const literal = ts.TypeFlags.StringLiteral | ts.TypeFlags.BooleanLiteral;
    return members.filter(([name, value]) => !name.startsWith('__@') && value.flags & literal);
  }

  /** The candidate with the same tags that shares most members with `old`. */
  private closest(old: ts.Type, candidates: readonly ts.Type[]): ts.Type | undefined {
    const { checker } = this;
    const tags = this.tagsOf(old);
    const hasTags = (candidate: ts.Type) =>
      tags.every(([name, value]) => {
        const member = candidate.getProperty(name);
        return member !== undefined && checker.isTypeAssignableTo(value, checker.getTypeOfSymbol(member));
      });
    const tagged = candidates.filter(hasTags);
    if (tagged.length < 2) return tagged[0];
    const distances = tagged.map((candidate) => this.distance(old, candidate));
    return tagged[distances.indexOf(Math.min(...distances))];
  }

  private distance(old: ts.Type, now: ts.Type): number {
    // Two promises or lists have the same members, so their contents decide.
    const [before, after] = [old, now].map((type) => (type as ts.TypeReference).typeArguments?.[0]);
    if (before && after && this.isBuiltIn(old) && old.symbol === now.symbol) return this.distance(before, after);
    const missing = (from: ts.Type, to: ts.Type) => from.getProperties().filter(({ name }) => !to.getProperty(name));
    const textOf = (member: ts.Symbol) => this.textOf(this.checker.getTypeOfSymbol(member));
    const changed = old.getProperties().filter((one) => {
      const current = now.getProperty(one.name);
      return current === undefined || textOf(one) !== textOf(current);
    });
    return (
      1000 * missing(old, now).length +
      10 * changed.length +
      100 * Math.abs(old.getCallSignatures().length - now.getCallSignatures().length) +
      missing(now, old).length
    );
  }

  private textOf(type: ts.Type): string {
    const text = TEXTS.get(type) ?? this.checker.typeToString(type);
    TEXTS.set(type, text);
    return text;
  }

  /** Compares a type of Node or of a package, such as a list, a map or a promise. */
  private foreign(old: ts.Type, now: ts.Type, role: Role, place: string): void {
    const { checker } = this;
    const [given, needed] = role === 'supplied' ? [old, now] : [now, old];
    const offered = new Set(given.getProperties().map(({ escapedName }) => escapedName));
    if (needed.getProperties().some((one) => !isOptional(one) && !offered.has(one.escapedName))) {
      this.findings.add(`${place} is no longer ${checker.typeToString(old)}`);
      return;
    }
    const [before = [], after = []] = [old, now].map((type) => (type as ts.TypeReference).typeArguments);
    for (const [i, argument] of before.entries()) if (after[i]) this.types(argument, after[i], role, `${place}<>`);
  }

  private objects(old: ts.Type, now: ts.Type, role: Role, place: string): void {
    const { checker } = this;
    const membersOf = (type: ts.Type) =>
      new Map(type.getProperties().flatMap((one) => (isHidden(one) ? [] : [[one.escapedName, one] as const])));
    const [before, after] = [membersOf(old), membersOf(now)];
    for (const [key, member] of before) {
      const [current, at] = [after.get(key), `${place}.${member.name.replace(/@\d+$/, '')}`];
      if (current === undefined) {
        if (now.getStringIndexType() === undefined) this.findings.add(`${at} is gone`);
      } else if (
        isOptional(member) !== isOptional(current) &&
        role === (isOptional(current) ? 'received' : 'supplied')
      ) {
        this.findings.add(`${at} is now ${isOptional(current) ? 'optional' : 'required'}`);
      } else this.types(checker.getTypeOfSymbol(member), checker.getTypeOfSymbol(current), role, at);
    }
    for (const [key, member] of role === 'supplied' ? after : []) {
      if (!before.has(key) && !isOptional(member)) this.findings.add(`${place}.${member.name} is new and required`);
    }
    for (const { keyType, type } of checker.getIndexInfosOfType(old)) {
      const current = checker.getIndexInfosOfType(now).find((index) => index.keyType === keyType);
      if (current === undefined) this.findings.add(`${place} no longer has arbitrary keys`);
      else this.types(type, current.type, role, `${place}[]`);
    }
    this.overloads(old.getCallSignatures(), now.getCallSignatures(), role, `${place}()`);
    this.overloads(old.getConstructSignatures(), now.getConstructSignatures(), role, `new ${place}()`);
  }

  private overloads(olds: readonly ts.Signature[], nows: readonly ts.Signature[], role: Role, place: string): void {
    // A constructor without a declaration is what remains of an internal one.
    for (const old of olds.filter(({ declaration }) => declaration !== undefined)) {
      const trials = nows.map((now) => {
        const seen = nows.length === 1 ? this.seen : copyOf(this.seen);
        const trial = new Comparison(this.checker, this.record, seen);
        trial.signatures(old, now, role, place);
        return trial.findings;
      });
      const [best = [`${place} is gone`]] = trials.sort((a, b) => a.size - b.size);
      for (const finding of best) this.findings.add(finding);
    }
  }

  private signatures(old: ts.Signature, now: ts.Signature, role: Role, place: string): void {
    const { checker } = this;
    const typeOf = (parameter: ts.Symbol) => checker.getTypeOfSymbol(parameter);
    // The type of a parameter with a default value lacks `undefined`, which its declaration has.
    const present = (type: ts.Type) => (type.isUnion() ? type.getNonNullableType() : type);
    if (role !== 'supplied' && requiredOf(now) > requiredOf(old)) this.findings.add(`${place} needs more arguments`);
    if (mayBeCallback(old) && now.parameters.length > old.parameters.length)
      this.findings.add(`${place} has a new parameter, which breaks its use as a callback: keep the old overload`);
    for (const [i, parameter] of old.parameters.entries()) {
      const [current, at] = [now.parameters[i], `${place} argument ${i + 1}`];
      const other = ROLE_OF_ARGUMENTS[role];
      if (current === undefined) this.findings.add(`${at} is gone`);
      else if (i < requiredOf(now)) this.types(typeOf(parameter), typeOf(current), other, at);
      else this.types(present(typeOf(parameter)), present(typeOf(current)), other, at);
    }
    this.types(old.getReturnType(), now.getReturnType(), role, `${place} result`);
  }
}

/** The trial of one overload must not keep the next trial from finding the same difference. */
function copyOf(seen: Seen): Seen {
  const copy: Seen = new Map();
  for (const [old, pairs] of seen) copy.set(old, new Map(Array.from(pairs, ([now, roles]) => [now, new Set(roles)])));
  return copy;
}

/**
 * True for a function that needs no object, and that programs can pass on, as in `entries.map(f)` or `shapes.reduce(f)`. Such callers
 * add an index, which a new parameter would take. With three parameters, a function already gets that index.
 */
function mayBeCallback({ declaration, parameters }: ts.Signature): boolean {
  if (declaration === undefined || parameters.length > 2) return false;
  const isStatic = (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Static) !== 0;
  return isStatic || ts.isFunctionDeclaration(declaration) || ts.isVariableDeclaration(declaration.parent);
}

function isObject(type: ts.Type): boolean {
  return (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0;
}

function isOptional(member: ts.Symbol): boolean {
  return (member.flags & ts.SymbolFlags.Optional) !== 0;
}

/** True for what the published declarations leave out or programs cannot use. */
function isHidden({ declarations = [], name }: ts.Symbol): boolean {
  return (
    name.startsWith('#') ||
    declarations.some(
      (one) =>
        ts.getCombinedModifierFlags(one) & ts.ModifierFlags.NonPublicAccessibilityModifier ||
        ts.getJSDocTags(one).some(({ tagName }) => tagName.text === 'internal'),
    )
  );
}

function requiredOf({ parameters }: ts.Signature): number {
  const declarations = parameters.map(
    ({ valueDeclaration }) => valueDeclaration as ts.ParameterDeclaration | undefined,
  );
  return declarations.findLastIndex((one) => !(one?.questionToken ?? one?.initializer ?? one?.dotDotDotToken)) + 1;
}
