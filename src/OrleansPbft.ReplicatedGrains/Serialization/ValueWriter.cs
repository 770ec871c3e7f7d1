using System.Text.Json;
using OrleansPbft.ReplicatedGrains.CompilerServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes one value: an argument, a result, an event or a state.</summary>
internal sealed class ValueWriter
{
    /// <summary>How deep a value may be. The JSON around it has up to four more levels.</summary>
    public const int MaxDepth = ServiceJson.MaxDepth - 4;

    /// <summary>How much memory reading a state may take. The rest is left for the call.</summary>
    private const long MaxStateMemory = GrainMeter.MaxBytes / 2;

    private readonly ObjectOwners? _owners;
    private readonly ValueName _what;
    private long _memory;

    private ValueWriter(Utf8JsonWriter json, ObjectOwners? owners, ValueName what) =>
        (Json, _owners, _what) = (json, owners, what);

    public Utf8JsonWriter Json { get; }

    /// <summary>True for a state, whose members are named by their ids.</summary>
    public bool IsStored => _owners is not null;

    /// <summary>
    /// True if reading the value calls a constructor or compares objects, which may fail. Such a state is read once
    /// before it is kept.
    /// </summary>
    public bool ReadingRunsCode { get; set; }

    /// <summary>How many of the enclosing values have a type with <c>[Immutable]</c>. Their parts may be shared.</summary>
    public int ImmutableDepth { get; set; }

    /// <summary>Writes a value, and charges the current call for it.</summary>
    /// <param name="owners">For a state: the objects that the grain's other states hold. Null for a message.</param>
    /// <exception cref="OperationRejectedException">It is too large, or cannot be kept.</exception>
    public static ReadOnlyMemory<byte> ToBytes(Codec codec, object? value, ValueName what, ObjectOwners? owners = null)
    {
        using var buffer = JsonBuffer.Rent();
        var json = buffer.Writer;
        try
        {
            var writer = new ValueWriter(json, owners, what);
            writer.Write(codec, value, step: "");
            var bytes = buffer.Written.ToArray();
            if (writer is { IsStored: true, ReadingRunsCode: true })
                GrainTransaction.Current?.Reader.Read(codec, bytes, step: "");
            return bytes;
        }
        catch (CodecException loss)
        {
            throw new OperationRejectedException(
                $"{what} cannot be kept: {TypeNames.Describe(codec.Type)}{loss.Path} {loss.Message}"
            );
        }
        finally
        {
            GrainMeter.ChargeJson((int)(json.BytesCommitted + json.BytesPending));
        }
    }

    /// <summary>Writes an argument, a result or an event.</summary>
    /// <inheritdoc cref="ToBytes"/>
    public static JsonElement ToElement(Codec codec, object? value, ValueName what)
    {
        var json = ToBytes(codec, value, what);
        Costs.Text(json.Length);
        return JsonElement.Parse(json.Span);
    }

    /// <summary>Writes a member or an element.</summary>
    public void Write(Codec codec, object? value, string step)
    {
        try
        {
            if (Json.CurrentDepth >= MaxDepth)
                throw new CodecException(
                    $"is more than {MaxDepth} levels deep. If an object refers to its parent, keep the parent's key instead."
                );
            RequireMemory(Codec.TokenBytes + (value is null ? 0 : codec.Bytes));
            if (value is null)
                Json.WriteNullValue();
            else
                codec.Write(this, value);
            RequireSize(0);
        }
        catch (CodecException loss) when (loss.Prepend(step))
        {
            throw;
        }
    }

    /// <summary>Notes that the state holds an object that can change, or is compared by reference.</summary>
    /// <param name="isWritable">False if the member's type lets nobody change it.</param>
    public void Own(object value, bool isWritable = true)
    {
        if (ImmutableDepth > 0 || _owners?.TryAdd(value, isWritable) != false)
            return;
        throw new CodecException(
            "is an object that another member holds too, and would be read back as two. Keep it in one place and its key elsewhere, copy it, or mark its class [Immutable]. If it cannot change, make it a record, with an Equals of its own if it has collections. "
                + "A record's 'with' shares its lists, so declare those as IReadOnlyList or ImmutableList."
        );
    }

    /// <summary>Notes what reading will be charged, so that no state is stored that a call cannot load.</summary>
    public void RequireMemory(long bytes)
    {
        if (IsStored && (_memory += bytes) > MaxStateMemory)
            throw new OperationRejectedException(
                $"{_what} would take more than {MaxStateMemory} bytes of memory when it is read. Keep large collections in an IDurableDictionary or IDurableList."
            );
    }

    /// <summary>Throws if this many more bytes would make the value too large.</summary>
    public void RequireSize(int bytes)
    {
        if (Json.BytesCommitted + Json.BytesPending + bytes > ServiceState.MaxBytes)
            throw new OperationRejectedException($"{_what} takes more than {ServiceState.MaxBytes} bytes.");
    }
}

/// <summary>Detects mutable objects that are shared within one grain's states.</summary>
internal sealed class ObjectOwners
{
    private Dictionary<object, bool> IsWritable => field ??= new(ReferenceEqualityComparer.Instance);

    /// <summary>Returns false if a change through one member would be seen through another.</summary>
    public bool TryAdd(object value, bool isWritable) =>
        IsWritable.TryAdd(value, isWritable) || !(isWritable || IsWritable[value]);
}
