namespace OrleansPbft.Weaver;

/// <summary>Finds the fields of a grain that are not stored, and that would have a wrong value from the second call on.</summary>
/// <remarks>
/// Each call of a replicated grain creates a new instance: it runs the constructor, and loads the stored fields only
/// afterwards. OnActivateAsync runs only before the grain's first call. All replicas would agree on the resulting
/// mistakes, so only the build can catch them.
/// </remarks>
internal sealed class DerivedFieldRules(
    TypeHierarchy types,
    TypeDefinition grain,
    IReadOnlyList<FieldDefinition> stored
)
{
    private readonly List<TypeDefinition> _classes = [.. types.ClassesOf(grain)];
    private readonly FieldChanges _changes = new(types);

    private IEnumerable<FieldDefinition> Unstored =>
        _classes.SelectMany(static type => type.InstanceFields()).Except(stored);

    public IEnumerable<(InstructionSite Site, Violation Violation)> Check() =>
        CheckConstructor().Concat(CheckActivation());

    private IEnumerable<(InstructionSite, Violation)> CheckConstructor()
    {
        var methods = MethodsRunBy(".ctor");
        if (Unstored.FirstOrDefault(field => field.IsNotSerialized && UsesIn(methods, field).Any()) is not { } derived)
            yield break;
        foreach (var field in stored)
        {
            if (
                UsesIn(methods, field).FirstOrDefault(use => use.Instruction.OpCode != OpCodes.Stfld && IsRead(use))
                is not { } read
            )
                continue;
            var message =
                $"The constructor reads '{Rules.NameOf(field)}' before its stored value is loaded, so '{Rules.NameOf(derived)}' "
                + "can follow only from its default. Compute what depends on a stored field in a property.";
            yield return (read, new(Rules.LostValue, message));
        }

        // Loading a collection only to add default elements does not count as reading the field. For an auto-property,
        // the callers of the getter decide.
        bool IsRead(InstructionSite load) =>
            OperandStack
                .ConsumersOf(load.Instruction)
                .Any(use =>
                    load.Method.IsGetter && load.Method.Has("CompilerGeneratedAttribute")
                        ? UsesIn(methods, load.Method).Any(IsRead)
                        : !FieldChanges.StoresInto(use.Instruction, use.Index)
                );
    }

    private IEnumerable<(InstructionSite, Violation)> CheckActivation()
    {
        var methods = MethodsRunBy("OnActivateAsync");
        foreach (var field in Unstored)
        {
            // A property or method that fills the field on demand does so in later calls too.
            var onDemand = UsesIn(methods, field)
                .Where(use =>
                    IsNullTest(use.Instruction) && types.Uses.Of(use.Method).Any(call => !methods.Contains(call.Method))
                )
                .Select(static use => use.Method);
            var searched = methods.Except(onDemand).ToHashSet();

            // An unstored field without [NonSerialized] holds an injected service or state. Changes inside such an
            // object outlast the call, so only an assignment of the field is lost.
            var change =
                field.IsNotSerialized && !StoredFieldRules.IsFacet(field.FieldType)
                    ? _changes.FindChange(field, searched.Contains)
                    : UsesIn(searched, field).FirstOrDefault(static use => use.Instruction.OpCode == OpCodes.Stfld);
            if (change is null)
                continue;
            var message =
                $"OnActivateAsync fills '{Rules.NameOf(field)}', which is not stored. It runs only before a grain's first call, "
                + "so later calls would not have the value. Compute the value in a property, or store it.";
            yield return (change, new(Rules.LostValue, message));
        }
    }

    private static bool IsNullTest(Instruction load) =>
        load.OpCode == OpCodes.Ldfld
        && OperandStack.ConsumersOf(load).Any(static use => OperandStack.OnlyTests(use.Instruction));

    private static bool MakesAction(Instruction load) =>
        load.OpCode == OpCodes.Ldftn
        && load.Next.Operand is MethodReference constructor
        && constructor.DeclaringType.PlainName() == nameof(Action);

    private IEnumerable<InstructionSite> UsesIn(HashSet<MethodDefinition> methods, IMemberDefinition member) =>
        types.Uses.Of(member).Where(use => methods.Contains(use.Method));

    /// <summary>
    /// Returns the grain's methods of this name, and all methods of the grain that they call. Lambdas are left out,
    /// because they usually run later, except an <see cref="Action"/> outside a constructor, as in <c>ForEach</c>.
    /// </summary>
    private HashSet<MethodDefinition> MethodsRunBy(string name)
    {
        HashSet<MethodDefinition> found = [];
        var pending = new Stack<MethodDefinition>(
            _classes
                .SelectMany(static type => type.Methods)
                .Where(method => method.Name.EndsWith(name, StringComparison.Ordinal))
        );
        while (pending.TryPop(out var method))
        {
            if (!method.HasBody || !_classes.Contains(Rules.Speakable(method.DeclaringType)) || !found.Add(method))
                continue;
            var stateMachine = method
                .CustomAttributes.Where(static attribute =>
                    attribute.AttributeType.Name == "AsyncStateMachineAttribute"
                )
                .SelectMany(static attribute =>
                    ((TypeReference)attribute.ConstructorArguments[0].Value).Resolve().Methods
                );
            var callees = method
                .Body.Instructions.Where(instruction =>
                    instruction.OpCode.Code is Code.Call or Code.Callvirt
                    || (name != ".ctor" && MakesAction(instruction))
                )
                .Select(static call => ((MethodReference)call.Operand).Resolve())
                .Where(callee => callee is not null && _classes.Contains(Rules.Speakable(callee.DeclaringType)))
                .SelectMany(callee => callee.IsVirtual ? types.ImplementationsOf(callee) : [callee]);
            foreach (var next in stateMachine.Concat(callees))
                pending.Push(next);
        }

        return found;
    }
}
