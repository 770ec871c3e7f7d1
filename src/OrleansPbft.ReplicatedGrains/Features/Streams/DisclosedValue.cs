namespace OrleansPbft.ReplicatedGrains;

/// <summary>A <see cref="Disclosure"/> on its way from a private call to the cluster.</summary>
/// <remarks>It is a row while its call runs, so that it is rolled back like any write. No such row outlasts the call.</remarks>
internal sealed record DisclosedValue(string Name, string Json) : IArrayRecord<DisclosedValue>
{
    public const int MaxInCall = 8;

    /// <summary>Even if each character is escaped, a disclosure fits into an event.</summary>
    private const int MaxBytes = 2 << 10;

    private const int MaxNameChars = 200;
    private const string Prefix = "~disclosed/";

    private static readonly byte[] PrefixBytes = Encoding.UTF8.GetBytes(Prefix);

    public bool IsWithinLimits => Name.Length <= MaxNameChars && Encoding.UTF8.GetByteCount(Json) <= MaxBytes;

    public static DisclosedValue Map(ref RecordCodec c, DisclosedValue? r) =>
        new(c.Of("name"u8, r?.Name), c.Of("json"u8, r?.Json));

    public static void Add(GrainActivation grain, object value)
    {
        if (!grain.Class.Interface.IsPrivate)
            throw new OperationRejectedException("Only a [Private] grain can disclose a value. Call Publish instead.");
        var transaction = grain.Transaction;
        transaction.RequireWriter("disclose a value");
        transaction.Budget.Charge(GrainPrices.StepsPerRecord);
        var json = ValueWriter.ToJson(grain.Class.Codecs.Of(value.GetType()), value, "The disclosure");
        DisclosedValue disclosed = new(TypeNames.DescribeByAlias(value.GetType()), Encoding.UTF8.GetString(json.Span));
        var index = transaction.State.Keys(Prefix).Count();
        if (!disclosed.IsWithinLimits || index == MaxInCall)
            throw new OperationRejectedException(
                $"A transaction can disclose {MaxInCall} values, each of up to {MaxBytes} bytes as JSON, and with a class name of up to {MaxNameChars} characters."
            );
        transaction.State.Put($"{Prefix}{index}", disclosed);
    }

    /// <summary>Removes the rows that a call has written, and returns their values.</summary>
    public static DisclosedValue[] Take(ServiceState state, RowChange[] changes) =>
        Array.Exists(changes, static change => change.After.KeySpan.StartsWith(PrefixBytes)) ? Take(state) : [];

    public static DisclosedValue[] Peek(ServiceState state) =>
        [.. state.Range(DisclosedValue.Format, Prefix).Select(static row => row.Value)];

    public static DisclosedValue[] Take(ServiceState state)
    {
        var rows = state.Range(DisclosedValue.Format, Prefix).ToArray();
        foreach (var row in rows)
            state.Delete(row.Key);
        return Array.ConvertAll(rows, static row => row.Value);
    }
}
