using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Applies the allow-list to what a method uses of .NET, Orleans and this library.</summary>
internal sealed class PlatformRules(RuntimeLibrary runtime)
{
    public static Violation? Check(MethodDefinition user, IMemberDefinition member)
    {
        var name = (MemberReference)member;
        if (member.DeclaringType.IsDelegate() && member.Name is ".ctor" or "Invoke")
            return null;
        var entry = ListedMembers.Find(member);
        if (entry is null)
            return name.Module.Assembly.Name.Name == RuntimeLibrary.Name ? null : Rules.Refuse(Rules.Unknown, name);
        if (entry.Has("hash"))
            return CheckHashCode(user, member);
        if (!entry.IsAllowed)
        {
            // Our base class may offer its own version of something that Orleans has.
            var isOurs = name.Module.Assembly.Name.Name == RuntimeLibrary.Name && entry.Types is ["*"];
            return isOurs ? null : Rules.Refuse(entry.Rule ?? Rules.Unknown, name, entry.Advice);
        }

        return entry.Has("generated") && !user.DeclaringType.IsUnspeakable() ? Rules.Refuse(entry.Rule!, name) : null;
    }

    /// <summary>A hash code may only go into another hash code, which then serves look-ups.</summary>
    public static Violation? CheckHashCode(MethodDefinition user, IMemberDefinition member) =>
        ListedMembers.Find(member)?.Has("hash") == true
        && !user.Name.EndsWith(nameof(GetHashCode), StringComparison.Ordinal)
            ? Rules.Refuse(Rules.HashCode, (MemberReference)member)
            : null;

    /// <summary>Refuses the rare uses of an allowed method that cannot be rewritten.</summary>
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
        // base.Message is safe, because every read of the overriding Message is replaced.
        if (plan.Replacement is null || !call.CallsBaseClass() || called.Name == "get_Message")
            return null;
        return called.Name == ".ctor"
            ? Rules.Refuse(Rules.Random, called)
            : Rules.Refuse(Rules.Machine, called, "The build cannot replace a call through 'base'. Call it without.");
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

    /// <summary>True for the agreed time and random values, which only a call has.</summary>
    public bool ReadsEnvironment(Instruction call) =>
        (CallPlan.Of(call, runtime)?.Replacement ?? call.Operand as MethodReference)?.DeclaringType.FullName
        == RuntimeLibrary.Environment;
}
