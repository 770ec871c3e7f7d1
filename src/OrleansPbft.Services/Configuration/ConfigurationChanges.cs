namespace OrleansPbft.Services;

/// <summary>
/// The difference between two configurations of a cluster. Each changed setting maps to its new value, or to null if
/// the setting is removed. To approve a change, the members' administrators review and sign exactly this difference.
/// The JSON form is a single object.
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
        Length = Values.Sum(static setting => setting.Key.Length + (setting.Value?.Length + 1 ?? 0) + 1);
    }

    /// <summary>The new values by setting name, in ordinal order. A null value removes the setting.</summary>
    public ImmutableSortedDictionary<string, string?> Values { get; }

    /// <summary>The digest of all names and values. The digest is not cached.</summary>
    public Digest Digest
    {
        get
        {
            var lines = Values.Select(static setting =>
                setting.Value is null ? $"{setting.Key}\n" : $"{setting.Key}\0{setting.Value}\n"
            );
            return Digest.Of(Encoding.ASCII.GetBytes($"OrleansPbft/1 settings\0{string.Concat(lines)}"));
        }
    }

    /// <summary>About how many characters all names and values have.</summary>
    public int Length { get; }

    /// <summary>Returns true if the name of any changed setting starts with the prefix.</summary>
    public bool Touches(string prefix) => Values.Keys.Any(name => name.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>Computes the changes that turn <paramref name="before"/> into <paramref name="after"/>.</summary>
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
        new(settings.Select(static setting => KeyValuePair.Create(setting.Key, (string?)setting.Value)));

    /// <summary>Applies these changes to <paramref name="settings"/>, and returns the resulting settings.</summary>
    public ImmutableSortedDictionary<string, string> ApplyTo(ImmutableSortedDictionary<string, string> settings) =>
        Values.Aggregate(settings, static (all, change) =>
            change.Value is null ? all.Remove(change.Key) : all.SetItem(change.Key, change.Value)
        );

    /// <summary>Says what changes, in a line for each setting. A key is shown by its fingerprint.</summary>
    public IEnumerable<string> Describe(IReadOnlyDictionary<string, string> before) =>
        Values.Select(change =>
            (before.GetValueOrDefault(change.Key), change.Value) switch
            {
                (null, var added) => $"+ {change.Key} = {Show(added)}",
                (var removed, null) => $"- {change.Key} = {Show(removed)}",
                var (old, value) => $"~ {change.Key} = {Show(old)} -> {Show(value)}",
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
