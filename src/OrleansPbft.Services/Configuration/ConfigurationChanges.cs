using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.Services;

/// <summary>
/// The settings that differ between two configurations, each with its new value, or null if it goes. Approvers see and
/// sign exactly this. In JSON it is one object.
/// </summary>
[JsonConverter(typeof(Converter))]
internal sealed class ConfigurationChanges
{
    /// <exception cref="InvalidDataException">A name comes twice, or a text has control characters.</exception>
    public ConfigurationChanges(IEnumerable<KeyValuePair<string, string?>> values)
    {
        var sorted = ImmutableSortedDictionary.CreateBuilder<string, string?>(StringComparer.Ordinal);
        foreach (var (name, value) in values)
        {
            if ((name + value).Any(static letter => letter is < ' ' or > '~'))
                throw new InvalidDataException(
                    "The names and values of settings may have only printable ASCII characters."
                );
            if (!sorted.TryAdd(name, value))
                throw new InvalidDataException($"The setting {name} is given twice.");
        }

        Values = sorted.ToImmutable();
        Length = Values.Sum(static one => one.Key.Length + (one.Value?.Length + 1 ?? 0) + 1);
    }

    /// <summary>By name, in ordinal order.</summary>
    public ImmutableSortedDictionary<string, string?> Values { get; }

    /// <summary>It is computed each time.</summary>
    public Digest Digest
    {
        get
        {
            var lines = Values.Select(static one => one.Value is null ? $"{one.Key}\n" : $"{one.Key}\0{one.Value}\n");
            return Digest.Of(Encoding.ASCII.GetBytes($"OrleansPbft/1 settings\0{string.Concat(lines)}"));
        }
    }

    /// <summary>About how many characters all names and values have.</summary>
    public int Length { get; }

    /// <summary>True if a setting whose name begins like this changes.</summary>
    public bool Touches(string prefix) => Values.Keys.Any(name => name.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>Finds what makes <paramref name="after"/> of <paramref name="before"/>.</summary>
    public static ConfigurationChanges Between(
        IReadOnlyDictionary<string, string> before,
        IReadOnlyDictionary<string, string> after
    ) =>
        new(
            before
                .Keys.Union(after.Keys)
                .Where(name => before.GetValueOrDefault(name) != after.GetValueOrDefault(name))
                .Select(name => KeyValuePair.Create(name, after.GetValueOrDefault(name)))
        );

    /// <summary>Makes the changes that give these settings to an empty configuration.</summary>
    public static ConfigurationChanges Of(IEnumerable<KeyValuePair<string, string>> settings) =>
        new(settings.Select(static one => KeyValuePair.Create(one.Key, (string?)one.Value)));

    /// <summary>Returns the settings that these changes make of others.</summary>
    public ImmutableSortedDictionary<string, string> ApplyTo(ImmutableSortedDictionary<string, string> settings) =>
        Values.Aggregate(settings, static (all, one) =>
            one.Value is null ? all.Remove(one.Key) : all.SetItem(one.Key, one.Value)
        );

    /// <summary>Says what changes, in a line for each setting. A key is shown by its fingerprint.</summary>
    public IEnumerable<string> Describe(IReadOnlyDictionary<string, string> before) =>
        Values.Select(one =>
            (before.GetValueOrDefault(one.Key), one.Value) switch
            {
                (null, var added) => $"+ {one.Key} = {Show(added)}",
                (var removed, null) => $"- {one.Key} = {Show(removed)}",
                var (old, value) => $"~ {one.Key} = {Show(old)} -> {Show(value)}",
            }
        );

    private static string? Show(string? value) =>
        PublicKey.TryParse(value, out var key) ? $"key {key.Fingerprint}" : value;

    internal sealed class Converter : JsonConverter<ConfigurationChanges>
    {
        public override ConfigurationChanges Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        )
        {
            try
            {
                return new(JsonSerializer.Deserialize(ref reader, EpochJson.Default.DictionaryStringString)!);
            }
            catch (InvalidDataException wrong)
            {
                throw new JsonException(wrong.Message, wrong);
            }
        }

        public override void Write(Utf8JsonWriter writer, ConfigurationChanges value, JsonSerializerOptions options)
        {
            writer.WriteStartObject();
            foreach (var (name, text) in value.Values)
                writer.WriteString(name, text);
            writer.WriteEndObject();
        }
    }
}
