namespace OrleansPbft.Weaver;

/// <summary>Checks the members of .NET, Orleans and OrleansPbft that grain code uses, against AllowList.txt.</summary>
internal sealed class PlatformRules(RuntimeLibrary runtime)
{
    /// <summary>
    /// True for a member of the platform, unless <c>[TrustedAssembly]</c> covers it. Microsoft's packages count as the
    /// platform, and can be trusted like any other. Types that the list allows keep their rules, so that trusting the
    /// assembly of <c>DateTime</c> does not hide the machine's clock.
    /// </summary>
    public static bool AppliesTo(IMemberDefinition member) =>
        member.DeclaringType.Module.IsPlatform()
        && (!member.DeclaringType.Module.IsTrusted() || AllowList.IsKnown(ListedMembers.TypeOf(member.DeclaringType)));

    public static Violation? Check(MethodDefinition user, IMemberDefinition member)
    {
        var name = (MemberReference)member;
        if (member.DeclaringType.IsDelegate() && member.Name is ".ctor" or "Invoke")
            return null;
        var entry = ListedMembers.Find(member);
        if (entry is null)
            return RuntimeLibrary.Is(name.Module) ? null : Rules.Refuse(Rules.Unknown, name);
        if (entry.Has("hash"))
            return CheckHashCode(user, member);
        if (!entry.IsAllowed)
        {
            // An entry for all types forbids a method name of Orleans. It does not apply to a method of the same name
            // that OrleansPbft provides for replicated grains.
            var isOurs = RuntimeLibrary.Is(name.Module) && entry.Types is ["*"];
            return isOurs ? null : Rules.Refuse(entry.Rule ?? Rules.Unknown, name, entry.Advice);
        }

        return entry.Has("generated") && !user.DeclaringType.IsUnspeakable() ? Rules.Refuse(entry.Rule!, name) : null;
    }

    /// <summary>
    /// Refuses the use of a hash code outside of a GetHashCode method. Hash codes differ between processes, which is
    /// harmless only while they serve look-ups.
    /// </summary>
    public static Violation? CheckHashCode(MethodDefinition user, IMemberDefinition member) =>
        ListedMembers.Find(member)?.Has("hash") == true
        && !user.Name.EndsWith(nameof(GetHashCode), StringComparison.Ordinal)
            ? Rules.Refuse(Rules.HashCode, (MemberReference)member)
            : null;

    /// <summary>
    /// Reports the rare uses of an allowed method in which the weaver cannot insert the charge or the replacement that
    /// the list prescribes.
    /// </summary>
    public Violation? CheckRewriting(Instruction call)
    {
        var called = (MethodReference)call.Operand;
        var needsReplacement = ListedMembers.Find(called.Resolve())?.Has("use") == true;
        if (needsReplacement && call.OpCode == OpCodes.Ldtoken)
            return new(
                Rules.Uncounted,
                $"Use '{Rules.NameOf(called)}' in a lambda that becomes a delegate, such as that of Must. The build must replace it, and cannot do that in an expression tree."
            );
        var plan = CallPlan.Of(call, runtime);
        if (needsReplacement && plan?.Replacement is null)
            return Rules.Refuse(Rules.Unknown, called, "This overload is newer than the list. Use another overload.");
        if (plan is null)
            return null;
        if (MethodGroups.IsMethodGroup(call) && !MethodGroups.CanWrap(call, plan))
            return Rules.Refuse(Rules.Uncounted, called, "Call it in a lambda, instead of passing the method itself.");
        // base.Message needs no replacement, because the calls of the overriding Message are replaced.
        if (plan.Replacement is null || !call.CallsBaseClass() || called.Name == "get_Message")
            return null;
        return called.Name == ".ctor"
            ? Rules.Refuse(Rules.Random, called)
            : Rules.Refuse(Rules.Machine, called, "The build cannot replace a call through 'base'. Remove 'base'.");
    }

    /// <summary>Refuses a <c>GetGrain</c> that chooses the class by a prefix of its name.</summary>
    public static Violation? CheckClassPrefix(MethodDefinition user, Instruction call) =>
        OperandStack
            .ProducersOf(user, call, "grainClassNamePrefix")
            .Exists(static source => source.OpCode != OpCodes.Ldnull && source.Operand is not "")
            ? new(
                Rules.Orleans,
                "A replicated grain is chosen by its interface, not by a prefix of its class. Remove that argument, and give each class an interface of its own."
            )
            : null;

    /// <summary>
    /// True if the instruction reads the time or a random value. Replicas agree on those values only during a grain
    /// call.
    /// </summary>
    public bool ReadsEnvironment(Instruction call) =>
        (CallPlan.Of(call, runtime)?.Replacement ?? call.Operand as MethodReference)?.DeclaringType.FullName
        == RuntimeLibrary.Environment;
}
