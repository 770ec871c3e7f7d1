namespace OrleansPbft.Weaver;

/// <summary>
/// Finds fields that would silently behave differently than in an ordinary Orleans grain. A replicated grain's fields
/// are serialized after each call, and the next call gets deserialized copies.
/// </summary>
internal sealed class StoredFieldRules
{
    private static readonly string[] Infrastructure = ["IGrainFactory", "IGrainContext", "TimeProvider", "ILogger"];

    private readonly TypeHierarchy _types;
    private readonly FieldChanges _changes;
    private readonly HashSet<FieldDefinition> _storedFields;
    private readonly HashSet<TypeDefinition> _stored;

    public StoredFieldRules(TypeHierarchy types, IReadOnlyList<TypeDefinition> grains)
    {
        _types = types;
        _changes = new(types);
        _stored = types.HeldBy(grains.SelectMany(StoredTypesOf));
        _storedFields =
        [
            .. grains.SelectMany(StoredFieldsOf),
            .. _stored
                .SelectMany(types.ClassesOf)
                .SelectMany(static owner => owner.InstanceFields())
                .Where(static field => !field.IsNotSerialized),
        ];
    }

    /// <summary>True for a facet, as Orleans calls an injected persistent state or durable collection.</summary>
    public static bool IsFacet(TypeReference type) =>
        type.PlainName()
            is "IPersistentState"
                or "ITransactionalState"
                or "IReplicatedList"
                or "IReplicatedDictionary"
                or "IReplicatedQueue"
                or "IReplicatedSet";

    /// <summary>Checks the fields of a grain class that is not abstract.</summary>
    public IEnumerable<(InstructionSite Site, Violation Violation)> Check(TypeDefinition grain)
    {
        var fields = StoredFieldsOf(grain).ToList();
        foreach (var field in fields.Where(static field => !HasId(field)))
        {
            var assignment = _types
                .Uses.Of(field)
                .FirstOrDefault(use =>
                    use.Instruction.OpCode == OpCodes.Stfld && IsRunByConstructor(use.Method, field)
                );
            if (
                assignment is not null
                && _changes.FindChange(field, method => !_changes.IsConstruction(method, field)) is null
            )
                yield return (assignment, RefuseAmbiguous(field));
        }

        foreach (var found in new DerivedFieldRules(_types, grain, fields).Check())
            yield return found;
        if (fields.Count == 0)
            yield break;
        var deactivations = _types
            .Uses.Of("DeactivateOnIdle")
            .Where(use => _types.ClassesOf(grain).Contains(Rules.Speakable(use.Method.DeclaringType)));
        foreach (var use in deactivations)
        {
            var message =
                $"DeactivateOnIdle() would delete the stored field '{Rules.NameOf(fields[0])}', and saves no memory. "
                + "Remove the call, or call DeleteGrain() to delete all that the grain has stored.";
            yield return (use, new(Rules.LostValue, message));
        }
    }

    /// <summary>
    /// Refuses a static object whose type grains store and compare by reference. After <c>_plan = Plan.Gold</c>, the
    /// next call would find that <c>_plan != Plan.Gold</c>.
    /// </summary>
    public Violation? CheckIdentity(FieldDefinition field) =>
        field.IsStatic
        && !field.IsTrusted()
        && !field.DeclaringType.IsUnspeakable()
        && _types.HeldBy([field.FieldType]).FirstOrDefault(held => _stored.Contains(held) && HasIdentity(held))
            is { } type
            ? new(
                Rules.LostValue,
                $"The static '{Rules.NameOf(field)}' holds a {type.PlainName()}, which is compared by reference, or has a collection that is. Grains store that type, and "
                    + "read back a copy that is not equal to it. Store an enum or a key instead, or give the type its own Equals and ==. "
                    + "If nothing is compared with this object, make it a property that returns a new one."
            )
            : null;

    /// <summary>
    /// Refuses a new collection that is assigned to a stored field, if deserializing would change its type or drop its
    /// comparer.
    /// </summary>
    public Violation? CheckCollection(Instruction creation, MethodDefinition constructor)
    {
        var type = constructor.DeclaringType;
        if (type.Namespace != "System.Collections.Generic" || !constructor.IsConstructor)
            return null;
        var field = OperandStack
            .ConsumersOf(creation)
            .Where(static use => use is { Index: 1, Instruction.OpCode.Code: Code.Stfld })
            .Select(static use => ((FieldReference)use.Instruction.Operand).Resolve())
            .FirstOrDefault(_storedFields.Contains);
        if (field is null)
            return null;
        if (creation.Previous?.Operand is MethodReference { Name: "get_OrdinalIgnoreCase" })
            return new(
                Rules.LostValue,
                $"Use the default comparer for '{Rules.NameOf(field)}', and normalize its keys. It is stored, and a comparer is not."
            );
        var readBack = field.FieldType.PlainName() switch
        {
            "ICollection" or "IList" => "List",
            "IDictionary" => "Dictionary",
            "ISet" => "HashSet",
            _ => null,
        };
        return readBack is null || readBack == type.PlainName()
            ? null
            : new(
                Rules.LostValue,
                $"Declare '{Rules.NameOf(field)}' as a {type.PlainName()}. It is stored, and an {field.FieldType.PlainName()} is read back as a {readBack}."
            );
    }

    private bool IsRunByConstructor(MethodDefinition method, FieldDefinition field) =>
        _changes.IsConstruction(method, field) && (method.IsConstructor || _types.Uses.Of(method).Any());

    /// <summary>
    /// True if a copy of a value would not equal the original. The runtime's <c>ValueEquality</c> has the same rule.
    /// </summary>
    /// <remarks>Members of the application's own types are not followed here, because the caller checks those types too.</remarks>
    private bool HasIdentity(TypeDefinition type)
    {
        if (type.IsAbstract)
            return false;
        var classes = _types.ClassesOf(type).ToList();
        var methods = classes.SelectMany(static owner => owner.Methods).ToList();
        var equals = methods.FindAll(static method => method is { Name: nameof(Equals), IsVirtual: true });
        if (!type.IsValueType && (equals.Count == 0 || !methods.Exists(static method => method.Name == "op_Equality")))
            return true;
        return equals.TrueForAll(static method => method.Has("CompilerGeneratedAttribute"))
            && classes
                .SelectMany(static owner => owner.InstanceFields())
                .SelectMany(CecilExtensions.HeldTypes)
                .Any(HasCollection);

        static bool HasCollection(TypeReference member) =>
            member.IsArray
            || (
                member.Namespace.StartsWith("System.Collections", StringComparison.Ordinal)
                && member.PlainName() != "KeyValuePair"
            )
            || member.TypeArguments().Any(HasCollection);
    }

    private IEnumerable<TypeReference> StoredTypesOf(TypeDefinition grain) =>
        [
            .. StoredFieldsOf(grain).Select(static field => field.FieldType),
            .. _types.ClassesOf(grain).SelectMany(static owner => owner.BaseType.TypeArguments()),
            .. grain.InjectedParameters().Select(static parameter => parameter.ParameterType).Where(IsFacet),
        ];

    /// <summary>Returns the fields that are stored. This must match the runtime's rule in <c>GrainClass</c>.</summary>
    private IEnumerable<FieldDefinition> StoredFieldsOf(TypeDefinition grain) =>
        _types
            .ClassesOf(grain)
            .SelectMany(static owner => owner.InstanceFields())
            .Where(field => !field.IsNotSerialized && !IsInjected(grain, field));

    private bool IsInjected(TypeDefinition grain, FieldDefinition field)
    {
        var type = field.FieldType;
        if (
            type.Resolve() is { } known
            && _types.AncestorsOf(known).Any(static ancestor => Infrastructure.Contains(ancestor.Name))
        )
            return true;
        var owner = type.ContainsGenericParameter ? field.DeclaringType : grain;
        return type is { IsValueType: false, MetadataType: not MetadataType.String }
            && owner
                .Methods.Where(method => method.IsConstructor && (method.IsPublic || owner != grain))
                .SelectMany(static constructor => constructor.Parameters)
                .Any(parameter => parameter.ParameterType.FullName == type.FullName);
    }

    /// <summary>
    /// True if a field has an Id attribute, or if the property or primary constructor parameter that the field backs
    /// has one.
    /// </summary>
    private static bool HasId(FieldDefinition field)
    {
        ICustomAttributeProvider[] declarations =
        [
            field,
            .. field.DeclaringType.Properties.Where(property => field.Name == $"<{property.Name}>k__BackingField"),
            .. field.DeclaringType.InjectedParameters().Where(parameter => field.Name == $"<{parameter.Name}>P"),
        ];
        return declarations.Any(static declaration => declaration.Has("IdAttribute"));
    }

    private static Violation RefuseAmbiguous(FieldDefinition field) =>
        new(
            Rules.LostValue,
            $"The constructor assigns '{Rules.NameOf(field)}', and the build sees no method that changes it. Say which is meant"
                + $"{(field.Name.EndsWith(">P", StringComparison.Ordinal) ? ", on a field that you declare for it" : "")}. "
                + "If a method changes anything in it, or it is an id or a time of creation, give it an [Id(n)]: each grain then stores it. "
                + $"Only if it is a constant or a setting, mark it [{(field.Name.EndsWith("k__BackingField", StringComparison.Ordinal) ? "field: " : "")}NonSerialized]: "
                + "each call then computes it anew, so it follows the code, and changes to it are not kept."
        );
}
