using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Tells the repetition of a call from another call with the same id, also across an upgrade.</summary>
/// <remarks>
/// A digest has two halves, and one equal half is enough. The first covers the call as it was sent, so a process can
/// repeat its own call after any upgrade. The second ignores the order of parameters and members, and leaves out those
/// that have their defaults. So it is equal for the programs before and after such a member was added.
/// No code of the application runs, because a repetition must neither fail nor cost a second call.
/// </remarks>
internal static class CallDigest
{
    private const int HalfChars = 32;

    private static readonly ConditionalWeakTable<GrainMethod, Dictionary<string, byte[][]>> Defaults = [];
    private static readonly byte[][] EmptyValues =
    [
        [.. "\"\""u8],
        [.. "[]"u8],
        [.. "{}"u8],
    ];

    /// <param name="method">The called method; null if this program does not have it.</param>
    /// <exception cref="OperationRejectedException">An argument is not valid Unicode.</exception>
    public static string Of(GrainCall call, GrainMethod? method)
    {
        var normal = new NormalForm(method is null ? [] : Defaults.GetValue(method, FindDefaults));
        try
        {
            return string.Concat(
                Digest.Of((call with { User = null }).Encode()).ToHex().AsSpan(0, HalfChars),
                normal.Hash(call, method?.ParameterNames ?? []).ToHex().AsSpan(0, HalfChars)
            );
        }
        catch (InvalidOperationException)
        {
            throw new OperationRejectedException(
                "An argument is not valid Unicode, perhaps because a surrogate pair was cut."
            );
        }
    }

    /// <summary>The price of <see cref="Of"/>. Each member has a colon, so this needs no parser.</summary>
    public static long StepsOf(GrainCall call) =>
        GrainPrices.StepsPerDigestMember * call.Args.Sum(static argument => 1L + argument.Json.Span.Count((byte)':'));

    public static bool Matches(ReadOnlySpan<char> stored, ReadOnlySpan<char> digest) =>
        stored.StartsWith(digest[..HalfChars]) || stored.EndsWith(digest[HalfChars..]);

    /// <summary>Maps each name in a method's arguments to the JSON that is a default wherever that name is declared.</summary>
    private static Dictionary<string, byte[][]> FindDefaults(GrainMethod method)
    {
        var budget = GrainMeter.Use(null); // a call's steps must not depend on whether the result was cached
        try
        {
            return method
                .Parameters.SelectMany(static entry => Codecs.Walk("", entry.Codec))
                .Select(static part => part.Codec)
                .OfType<IObjectCodec>()
                .SelectMany(static owner =>
                    owner.Members.Members.Zip(owner.Members.Children, (member, child) =>
                        (member.Name, Values: DefaultsOf(owner.Type, member, child.Codec))
                    )
                )
                .Concat(
                    method.Parameters.Select(static entry =>
                        (Name: entry.Parameter.Name!, Values: Encode(entry.Codec, entry.Parameter))
                    )
                )
                .GroupBy(static entry => entry.Name, static entry => entry.Values)
                .ToDictionary(
                    static group => group.Key,
                    static group => Array.FindAll(group.First(), value => group.All(values => Contains(values, value)))
                );
        }
        finally
        {
            GrainMeter.Use(budget);
        }
    }

    /// <summary>Only running an initializer would tell its value. So it is assumed to be null, zero or empty.</summary>
    private static byte[][] DefaultsOf(Type owner, Member member, Codec codec)
    {
        var parameter = owner
            .GetConstructors(Member.AnyInstance)
            .OrderBy(static constructor => constructor.MetadataToken)
            .SelectMany(static constructor => constructor.GetParameters())
            .FirstOrDefault(parameter =>
                parameter.HasDefaultValue
                && parameter.ParameterType == codec.Type
                && Member.Normalize(parameter.Name!) == member.Declared
            );
        return
            parameter is null
            && !codec.Type.IsValueType
            && new NullabilityInfoContext().Create(member.Field).ReadState == NullabilityState.NotNull
            ? EmptyValues
            : Encode(codec, parameter);
    }

    /// <summary>Encodes the default that a parameter declares, or else that of the type.</summary>
    private static byte[][] Encode(Codec codec, ParameterInfo? parameter)
    {
        var value = parameter is { HasDefaultValue: true, DefaultValue: not null }
            ? GrainMethod.DefaultOf(parameter)
            : Array.CreateInstance(codec.Type, 1).GetValue(0);
        try
        {
            return [ValueWriter.ToJson(codec, value, "A default").ToArray()];
        }
        catch (OperationRejectedException)
        {
            return []; // no caller can send this value either
        }
    }

    private static bool Contains(byte[][] values, ReadOnlySpan<byte> json)
    {
        foreach (var value in values)
        {
            if (json.SequenceEqual(value))
                return true;
        }

        return false;
    }

    /// <summary>Hashes a call in one pass. An object is replaced by the sorted digests of its members.</summary>
    private sealed class NormalForm(Dictionary<string, byte[][]> defaults)
    {
        private const byte EndOfToken = 0xFF; // in no UTF-8 text

        // Both are stacks, whose ends belong to the innermost member and object.
        private readonly List<byte> _bytes = new(capacity: 128);
        private readonly List<Digest> _members = [];

        public Digest Hash(GrainCall call, string[] parameters)
        {
            AddText(call.Grain);
            AddText(call.Key);
            AddText(call.Call);
            for (var i = 0; i < call.Args.Length; i++)
            {
                var (name, json) = call.Args[i];
                var reader = new Utf8JsonReader(json.Span);
                AddMember(name ?? parameters.ElementAtOrDefault(i) ?? $"{i}", ref reader, json.Span);
            }

            EndObject(first: 0);
            return Digest.Of(CollectionsMarshal.AsSpan(_bytes));
        }

        private void AddMember(string name, ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
        {
            reader.Read();
            var start = _bytes.Count;
            var startOfValue = (int)reader.TokenStartIndex;
            AddText(name);
            AddValue(ref reader, json);
            if (!Contains(defaults.GetValueOrDefault(name, []), json[startOfValue..(int)reader.BytesConsumed]))
                _members.Add(Digest.Of(CollectionsMarshal.AsSpan(_bytes)[start..]));
            CollectionsMarshal.SetCount(_bytes, start);
        }

        private void AddValue(ref Utf8JsonReader reader, ReadOnlySpan<byte> json)
        {
            _bytes.Add((byte)reader.TokenType);
            switch (reader.TokenType)
            {
                case JsonTokenType.StartObject:
                    var first = _members.Count;
                    while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
                        AddMember(reader.GetString()!, ref reader, json);
                    EndObject(first);
                    break;
                case JsonTokenType.StartArray:
                    while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                        AddValue(ref reader, json);
                    break;
                default:
                    _bytes.AddRange(
                        reader.ValueIsEscaped ? Encoding.UTF8.GetBytes(reader.GetString()!) : reader.ValueSpan
                    );
                    break;
            }

            _bytes.Add(EndOfToken);
        }

        private void EndObject(int first)
        {
            var members = CollectionsMarshal.AsSpan(_members)[first..];
            members.Sort();
            foreach (var member in members)
            {
                _bytes.Add((byte)JsonTokenType.PropertyName);
                member.CopyTo(Append(Digest.Bytes));
            }

            CollectionsMarshal.SetCount(_members, first);
        }

        private void AddText(string text)
        {
            Encoding.UTF8.GetBytes(text, Append(Encoding.UTF8.GetByteCount(text)));
            _bytes.Add(EndOfToken);
        }

        private Span<byte> Append(int length)
        {
            CollectionsMarshal.SetCount(_bytes, _bytes.Count + length);
            return CollectionsMarshal.AsSpan(_bytes)[^length..];
        }
    }
}
