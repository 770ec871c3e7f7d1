namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Finds the value that a member has in objects that were stored without it. That runs the constructor of its class in
/// synthetic calls, which are the same at every replica.
/// </summary>
/// <param name="owner">The codec of the class that has the member.</param>
internal sealed class DefaultProbe(Codec owner, TypeMember member, Codec codec)
{
    private const int Probes = 8;
    private const int MaxJsonBytes = 1024;
    private const long MicrosecondsBetweenProbes = 234_567_891_234_567; // changes each part of a date and a time

    /// <summary>A default is part of a schema, so it must be the same under every version.</summary>
    private static readonly GrainFormat Format = new(Version: 1);

    public TypeMember Member => member;

    /// <summary>False if an object that lacks the member cannot be read.</summary>
    public bool Exists => owner is FieldsCodec || MemberDefaults.Of(owner.Type)?.Has(member) == true;

    /// <summary>Encodes the default of a state; null if it depends on the call, or its constructor fails.</summary>
    public static byte[]? EncodeDefault(GrainClasses classes, GrainFacet state)
    {
        using var scope = ExecutionScope.Enter();
        using var probe = Begin(classes, new(new OrderedStore()), Format, number: 1, new());
        try
        {
            var bytes = state.EncodeDefault(state.Name);
            return probe.EnvironmentReads == 0 ? bytes : null;
        }
        // No call can have relied on such a default, and the first one that uses the state reports the failure.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return null;
        }
    }

    /// <summary>Begins a synthetic call, whose time, caller and random numbers follow from its number.</summary>
    public static GrainTransaction Begin(
        GrainClasses classes,
        ServiceState state,
        GrainFormat format,
        int number,
        CallBudget budget
    )
    {
        var call = new OperationContext(
            new((uint)number),
            new(number * MicrosecondsBetweenProbes),
            new(number),
            0,
            (uint)number,
            format.Version
        );
        return new(classes, state, format, new(call), call.Client, budget)
        {
            ClientInfo = new(call.Client, $"caller-{number}", []) { Domain = $"domain-{number}" },
        };
    }

    /// <summary>Returns the default as JSON, or its digest if that is long, or one of the constants of <see cref="SchemaLine"/>.</summary>
    public string Evaluate(GrainClasses classes, GrainClass grain) =>
        Enumerable
            .Range(1, Probes)
            .Select(number => Probe(classes, number, probe => member.Field.GetValue(Create(probe, grain, number))))
            .Distinct()
            .ToArray()
            is [var constant]
            ? constant
            : SchemaLine.ComputedDefault;

    /// <summary>Reads the default that an earlier version has recorded, and writes it as the current type does.</summary>
    public string Rewrite(GrainClasses classes, string recorded) =>
        Probe(classes, number: 1, probe =>
            probe.Reader.ReadStored(
                codec,
                StoredForm.FromJson(Encoding.UTF8.GetBytes(recorded)),
                ValueUse.State,
                member.Name
            )
        );

    private object Create(GrainTransaction probe, GrainClass grain, int number)
    {
        if (owner is not FieldsCodec)
            return MemberDefaults.Of(owner.Type)!.Create<object?>() ?? Activator.CreateInstance(owner.Type)!;
        var key = grain.Interface.Normalize($"{number:D32}"); // valid as a string, an integer and a Guid
        var blank = new GrainActivation(probe, grain, new(grain.Name, key), isBlank: true);
        blank.Close();
        return blank.Instance;
    }

    private string Probe(GrainClasses classes, int number, Func<GrainTransaction, object?> getValue)
    {
        using var scope = ExecutionScope.Enter();
        using var probe = Begin(classes, new(new OrderedStore()), Format, number, new());
        try
        {
            var json = StoredForm.ToJson(ValueWriter.Encode(codec, getValue(probe), ValueUse.State, member.Name));
            return json.Length <= MaxJsonBytes
                ? Encoding.UTF8.GetString(json)
                : SchemaLine.DigestPrefix + Digest.Of(json).ToHex();
        }
        // If the constructor fails for a real value too, reading that value reports it.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return SchemaLine.UnknownDefault;
        }
    }
}
