namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers <see cref="GrainCall.GetSchema"/>.</summary>
/// <remarks>
/// The answer has only names and types, which <see cref="GrainCall.Describe"/> shows to each client too. So it needs no
/// right, and an owner who may read only its own states can make a table of them.
/// </remarks>
internal static class SchemaQuery
{
    private static readonly ConditionalWeakTable<GrainClass, ConcurrentDictionary<string, byte[]>> Answers = [];

    /// <exception cref="OperationRejectedException">There is no such method.</exception>
    public static byte[] Answer(GrainClass grain, string? method)
    {
        var name = method is null ? "" : grain.Get(method).Method.Name;
        // The charge of a call must not depend on whether its answer is cached.
        var answer = GrainMeter.Paused(() =>
            Answers.GetOrCreateValue(grain).GetOrAdd(name, _ => ServiceJson.Encode($"{Describe(grain, name)}"))
        );
        GrainMeter.ChargeEncoded(answer.Length);
        return answer;
    }

    private static SchemaLine Describe(GrainClass grain, string method)
    {
        var schema = method is "" ? SchemaBuilder.Describe(grain, []) : SchemaBuilder.DescribeCall(grain, method);
        var roots = schema.Children.FindAll(line =>
            method is ""
                ? line.Kind == SchemaKind.Fields || line.IsFacet
                : line.Kind == SchemaKind.Call && line.Key == method
        );
        var needed = roots.SelectMany(schema.WithTypes).ToHashSet();
        schema.Children.RemoveAll(line => !needed.Contains(line));
        foreach (var owner in schema.Children)
        {
            owner.Children.RemoveAll(static line => line.Kind == SchemaKind.Retired);
            if (method is not "")
                owner.Children.ForEach(line => Annotate(line, owner));
        }

        return schema;
    }

    private static void Annotate(SchemaLine line, SchemaLine owner)
    {
        var (type, declared, isOptional) = line.Source switch
        {
            ParameterInfo parameter => (parameter.ParameterType, Annotation.Of(parameter), parameter.HasDefaultValue),
            DefaultProbe { Member.Field: var field } member => (
                field.FieldType,
                Annotation.Unknown.OfField((Type)owner.Source!, field),
                member.Exists
            ),
            _ => default,
        };
        if (
            (type is { IsValueType: false } && !declared.IsNeverNull)
            || (type is not null && UnionCase.IsUnion(type) && UnionCase.Of(type).Any(one => one.AllowsNull(declared)))
        )
            line.Type += "?";
        if (isOptional)
            line.Default = SchemaLine.UnknownDefault;
    }
}
