namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A built-in call, which runs no grain method. Such calls read the data of grains, and manage the roles of clients.
/// </summary>
/// <param name="transaction">
/// The running transaction. If it has no caller, it acts for this replica's operator, who may read everything.
/// </param>
internal sealed class BuiltInCall(GrainTransaction transaction, GrainCall call)
{
    public GrainTransaction Transaction => transaction;

    public string Name => call.Call;

    /// <summary>The class that the first argument names.</summary>
    public GrainClass Class => field ??= transaction.Classes.Get(Required<string>(0));

    /// <summary>The grain that the first two arguments name.</summary>
    public GrainPath Path => new(Class.Name, Class.Interface.Normalize(Required<string>(1)));

    /// <summary>False in a read that is not ordered, and in a signed call.</summary>
    public bool MayWrite => transaction is { Kind: InvocationKind.Ordered, Relay: null };

    /// <exception cref="OperationRejectedException">There is no such call, or its arguments are wrong.</exception>
    /// <exception cref="UnauthorizedAccessException">The caller is not allowed to make this call.</exception>
    public byte[] Run() =>
        transaction
            .Features.Select(feature => feature.TryAnswer(this))
            .FirstOrDefault(static result => result is not null)
        ?? throw new OperationRejectedException(
            MayWrite ? "The call names no grain." : $"{call.Call} is not read-only."
        );

    public T? Argument<T>(int index)
    {
        try
        {
            return index < call.Args.Length && call.Args[index].Name is null
                ? ServiceJson.Decode<T>(call.Args[index].Json.Span)
                : throw Malformed(index);
        }
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            throw Malformed(index); // the original message may differ between .NET versions
        }
    }

    /// <summary>Reads a flag that callers may leave out.</summary>
    public bool IsSet(int index) => index < call.Args.Length && Argument<bool>(index);

    public T Required<T>(int index) => Argument<T>(index) ?? throw Malformed(index);

    public OperationRejectedException Malformed(int index) =>
        new($"Argument {index + 1} of {call.Call} is missing or malformed.");

    public GrainClass RequireReadable(GrainData data, bool hasKey = false) =>
        RequireReadable(Class, data, hasKey ? Path.Key : null);

    public GrainClass RequireReadable(GrainClass grain, GrainData data, string? key) =>
        transaction.Caller is null || transaction.Owners.AllowsRead(grain, data, transaction.CallerInfo, key)
            ? grain
            : throw Refuse(grain, data, key);

    /// <summary>Finds the parts of a key's past in which the caller may read some data of the <see cref="Class"/>.</summary>
    public Tenure[] FindTenures(GrainData data, string? key) =>
        transaction.Caller is null
            ? Tenure.Always
            : transaction.Owners.FindTenures(Class, data, transaction.CallerInfo, key);

    /// <summary>Creates the refusal of a read, or throws a passing error if the caller may turn out to be an owner.</summary>
    public UnauthorizedAccessException Refuse(GrainClass grain, GrainData data, string? key)
    {
        transaction.Owners.RequireComputed(grain, data, transaction.CallerInfo, key);
        return new(grain.DescribeRefusal(data, key, transaction.DescribeReader(transaction.Caller!.Value)));
    }
}
