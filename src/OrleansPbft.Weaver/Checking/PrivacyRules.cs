namespace OrleansPbft.Weaver;

/// <summary>
/// Keeps private and public grains apart. They run in different processes and on different states, so neither can
/// reach the other (docs/guides/private-grains.md).
/// </summary>
internal sealed class PrivacyRules(TypeHierarchy types, CallGraph calls)
{
    private const string Disclose =
        "Disclose a value from the private grain, and let a public grain subscribe to it. For the other direction, let a party pass the value as an argument.";

    /// <summary>Checks the grain classes of a project against each other, once the call graph is complete.</summary>
    /// <returns>Each violation with its grain, and with its instruction unless it is in a declaration.</returns>
    public IEnumerable<(TypeDefinition Grain, InstructionSite? Site, Violation Violation)> Check(
        IEnumerable<TypeDefinition> grains
    )
    {
        if (!types.Modules.SelectMany(static module => module.UserTypes()).Any(IsMarked))
            yield break;
        List<(string Namespace, TypeDefinition Grain, InstructionSite? Site)> streams = [];
        foreach (var grain in grains.Where(static grain => !grain.IsAbstract))
        {
            var data = types.AncestorsOf(grain).Where(IsOfUser).SelectMany(GrainCheck.DataOf).ToList();
            var held = types.HeldBy(data).SelectMany(types.ClassesOf).SelectMany(CecilExtensions.InstanceFields);
            data.AddRange(held.Select(static field => field.FieldType));
            if ((FindOther(grain, data) ?? FindSealed(grain, data)) is { } stored)
                yield return (grain, null, stored);
            streams.AddRange(SubscriptionsOf(grain).Select(name => (name, grain, (InstructionSite?)null)));
            foreach (var site in CodeOf(grain))
            {
                if (Check(grain, site.Instruction) is { } violation)
                    yield return (grain, site, violation);
                streams.AddRange(NamespacesOf(site).Select(name => (name, grain, (InstructionSite?)site)));
            }
        }

        var publicUses = streams.Where(use => !IsPrivate(use.Grain)).ToLookup(static use => use.Namespace);
        foreach (var (name, grain, site) in streams.Where(use => IsPrivate(use.Grain)))
        {
            foreach (var other in publicUses[name].Take(1))
            {
                var message =
                    $"The private {grain.PlainName()} and the public {other.Grain.PlainName()} both use the streams '{name}', but no item passes between them. {Disclose}";
                yield return (grain, site, new(Rules.Private, message));
            }
        }
    }

    private Violation? Check(TypeDefinition grain, Instruction instruction) =>
        instruction.Operand switch
        {
            MethodReference { Name: "get_Outbox", DeclaringType.Namespace: RuntimeLibrary.PublicNamespace }
                when IsPrivate(grain) => new(
                Rules.Private,
                $"{grain.PlainName()} is private, so it has no outbox: the members' silos cannot read its requests. Publish an event, and let each party act on it in its host."
            ),
            MethodReference
            {
                Name: "AcceptFile" or "DeleteFile",
                DeclaringType.Namespace: RuntimeLibrary.PublicNamespace
            } when IsPrivate(grain) => new(
                Rules.Private,
                $"{grain.PlainName()} is private, so it cannot keep a file. Let a public grain accept the sealed file, and store its reference here."
            ),
            MethodReference { Name: "Disclose", DeclaringType.Namespace: RuntimeLibrary.PublicNamespace }
                when !IsPrivate(grain) => new(
                Rules.Private,
                $"{grain.PlainName()} is public, so it has nothing to disclose. Use Publish, or a stream."
            ),
            MethodReference called => FindOther(grain, [called.DeclaringType, .. called.TypeArguments()]),
            TypeReference type => FindOther(grain, [type]),
            _ => null,
        };

    /// <summary>Finds the interface of a public grain in a private one, or the reverse.</summary>
    private Violation? FindOther(TypeDefinition grain, IEnumerable<TypeReference> used) =>
        used.SelectMany(CecilExtensions.Parts)
            .Where(static part => part.Name != "IReplicatedGrain")
            .Select(static part => part.Resolve())
            .OfType<TypeDefinition>()
            .FirstOrDefault(type => type.IsInterface && types.IsReplicated(type) && IsPrivate(type) != IsPrivate(grain))
            is { } other
        && !types.AncestorsOf(grain).Contains(other) // GrainClassCheck reports that
            ? new(
                Rules.Private,
                $"The {SideOf(grain)} {grain.PlainName()} cannot call or refer to the {SideOf(other)} {other.PlainName()}. {Disclose}"
            )
            : null;

    private Violation? FindSealed(TypeDefinition grain, IEnumerable<TypeReference> data) =>
        IsPrivate(grain)
        && data.SelectMany(CecilExtensions.Parts)
            .Any(static part => part.FullName == $"{RuntimeLibrary.PublicNamespace}.Sealed`1")
            ? new(
                Rules.Private,
                $"{grain.PlainName()} is private, and a circle has no sealing keys. Pass the value itself, which only the parties see."
            )
            : null;

    /// <summary>Lists the instructions of a grain's methods and of their helpers, but not those of the grains that it calls.</summary>
    private IEnumerable<InstructionSite> CodeOf(TypeDefinition grain)
    {
        HashSet<MethodDefinition> seen = [.. types.ClassesOf(grain).SelectMany(static type => type.Methods)];
        for (Queue<MethodDefinition> pending = new(seen); pending.TryDequeue(out var method); )
        {
            var stateMachine =
                from attribute in method.CustomAttributes
                where attribute.AttributeType.Name.EndsWith("StateMachineAttribute", StringComparison.Ordinal)
                from step in ((TypeReference)attribute.ConstructorArguments[0].Value).Resolve().Methods
                select step;
            var helpers = calls
                .DirectCalleesOf(method)
                .Where(callee => callee.IsStatic || !types.IsGrainClass(callee.DeclaringType));
            foreach (var next in stateMachine.Concat(helpers).Where(seen.Add))
                pending.Enqueue(next);
            foreach (var instruction in method.HasBody ? method.Body.Instructions : [])
                yield return new(method, instruction);
        }
    }

    private IEnumerable<string> SubscriptionsOf(TypeDefinition grain) =>
        types
            .ClassesOf(grain)
            .SelectMany(static type => type.CustomAttributes)
            .Where(static attribute => attribute.AttributeType.Name == "ImplicitStreamSubscriptionAttribute")
            .Select(static attribute => attribute.ConstructorArguments.FirstOrDefault().Value)
            .OfType<string>();

    /// <summary>Finds the constant namespaces in a call that names a stream. The tester finds the computed ones.</summary>
    private static IEnumerable<string> NamespacesOf(InstructionSite site) =>
        site.Instruction.Operand
            is MethodReference { Name: "GetStream" }
                or MethodReference { DeclaringType.Name: "StreamId" }
        && site.Instruction.OpCode.FlowControl == FlowControl.Call
            ? OperandStack
                .ProducersOf(site.Method, site.Instruction, "ns")
                .Select(static source => source.Operand)
                .OfType<string>()
            : [];

    private static bool IsOfUser(TypeDefinition type) => !type.Module.IsPlatform();

    private static bool IsMarked(TypeDefinition type) =>
        type.CustomAttributes.Any(static attribute =>
            attribute.AttributeType.FullName == $"{RuntimeLibrary.PublicNamespace}.PrivateAttribute"
        );

    private bool IsPrivate(TypeDefinition type) => types.AncestorsOf(type).Any(IsMarked);

    private string SideOf(TypeDefinition type) => IsPrivate(type) ? "private" : "public";
}
