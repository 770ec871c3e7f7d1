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
        {
            const string Advice = "Use HashCode.Combine, which the build makes the same in every process.";
            return CheckHashCode(user, member)
                ?? (entry.Has("use") ? null : Rules.Refuse(Rules.HashOrder, name, Advice));
        }

        if (!entry.IsAllowed)
        {
            // Our base class may offer its own version of something that Orleans has.
            var isOurs = name.Module.Assembly.Name.Name == RuntimeLibrary.Name && entry.Types is ["*"];
            return isOurs ? null : Rules.Refuse(entry.Rule ?? Rules.Unknown, name, entry.Advice);
        }

        if (entry.Has("generated") && !user.DeclaringType.IsUnspeakable())
            return Rules.Refuse(entry.Rule ?? Rules.Unknown, name);
        return ListedMembers.IsReviewed(member)
            ? null
            : Rules.Refuse(
                Rules.Unknown,
                name,
                "This overload is newer than the list. Use another one, or mark the calling method [Trusted]."
            );
    }

    /// <summary>A hash code may only go into another hash code, which then serves look-ups.</summary>
    public static Violation? CheckHashCode(MethodDefinition user, IMemberDefinition member) =>
        ListedMembers.Find(member)?.Has("hash") == true
        && !user.Name.EndsWith(nameof(GetHashCode), StringComparison.Ordinal)
            ? Rules.Refuse(Rules.HashOrder, (MemberReference)member)
            : null;

    /// <summary>Refuses collections in hash order. Any method that takes a sequence could enumerate them.</summary>
    public static Violation? CheckType(TypeReference type) =>
        type.Parts().FirstOrDefault(static part => AllowList.IsUnordered(ListedMembers.TypeOf(part))) is { } unordered
            ? Rules.Refuse(Rules.HashOrder, unordered.Outermost())
            : null;

    /// <summary>Refuses the rare uses of an allowed method that cannot be rewritten.</summary>
    public Violation? CheckRewriting(Instruction call)
    {
        if (
            call.OpCode == OpCodes.Ldtoken
            && ListedMembers.Find(((MethodReference)call.Operand).Resolve())?.Has("use") == true
        )
            return new(
                Rules.Uncounted,
                $"Use '{Rules.NameOf((MethodReference)call.Operand)}' in a lambda that becomes a delegate, such as that of Must. The build must replace it, and cannot do that in an expression tree."
            );
        if (CallPlan.Of(call, runtime) is not { } plan)
            return null;
        var called = (MethodReference)call.Operand;
        if (MethodGroups.IsMethodGroup(call) && !MethodGroups.CanWrap(call, plan))
            return Rules.Refuse(Rules.Uncounted, called, "Call it in a lambda, instead of passing the method itself.");
        // base.Message is safe, because every read of the overriding Message is replaced.
        if (plan.Replacement is null || !call.CallsBaseClass() || called.Name == "get_Message")
            return null;
        return called.Name == ".ctor"
            ? Rules.Refuse(Rules.Random, called)
            : Rules.Refuse(Rules.Unknown, called, "The build cannot replace a call through 'base'. Call it without.");
    }

    /// <summary>Checks where the arguments of a call come from. That no longer shows once its method is rewritten.</summary>
    public static Violation? CheckArguments(MethodDefinition user, Instruction call) =>
        call.Operand is MethodReference { DeclaringType.Name: "Regex" or "JsonSerializerOptions" } reference
        && reference.Resolve() is { } called
        && called.Module.IsPlatform()
            ? RegexRules.Check(user, call, called) ?? CheckOptions(user, call, called)
            : null;

    /// <summary>Refuses a change of JSON options that may be shared, because their first use in a process freezes them.</summary>
    private static Violation? CheckOptions(MethodDefinition user, Instruction call, MethodDefinition called)
    {
        if (
            called.DeclaringType.Name != "JsonSerializerOptions"
            || !(called.IsSetter || called.Name == "get_Converters")
            || user.IsStaticConstructor()
        )
            return null;
        return OperandStack.ProducersOf(user, call, 0).All(IsNew)
            ? null
            : new(
                Rules.StaticState,
                "Set the JsonSerializerOptions in their object initializer. Shared ones can change only until a process first uses them."
            );

        bool IsNew(Instruction one) =>
            one.OpCode == OpCodes.Newobj
            || (
                one.OpCode == OpCodes.Ldloc
                && user.Body.Instructions.Where(store => store.OpCode == OpCodes.Stloc && store.Operand == one.Operand)
                    .SelectMany(store => OperandStack.ProducersOf(user, store, 0))
                    .All(static source => source.OpCode == OpCodes.Newobj)
            );
    }

    /// <summary>Refuses an <c>Equals</c> without a <c>GetHashCode</c>, with which look-ups succeed by chance.</summary>
    public static Violation? CheckEquality(MethodDefinition method)
    {
        if (!method.IsVirtual || method.Parameters.Count != 1 || method.Name.Split('.')[^1] != nameof(Equals))
            return null;
        for (var type = method.DeclaringType; type?.Module.IsPlatform() == false; type = type.BaseType?.Resolve())
        {
            if (
                type.IsInterface
                || type.Methods.Any(static one => one is { Name: nameof(GetHashCode), IsVirtual: true })
            )
                return null;
        }

        return new(
            Rules.HashOrder,
            $"{method.DeclaringType.PlainName()} has its own Equals but no GetHashCode, so sets and dictionaries would treat it "
                + "differently in each process. Override GetHashCode with HashCode.Combine, or use a record."
        );
    }

    /// <summary>True for the agreed time and random values, which only a call has.</summary>
    public bool ReadsEnvironment(Instruction call) =>
        (CallPlan.Of(call, runtime)?.Replacement ?? call.Operand as MethodReference)?.DeclaringType.FullName
        == RuntimeLibrary.Environment;
}
