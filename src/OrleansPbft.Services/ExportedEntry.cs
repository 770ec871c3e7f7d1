namespace OrleansPbft.Services;

/// <summary>One row of the replicated state, as a line of an export in JSON Lines (docs/reference/cluster-file.md).</summary>
/// <param name="Service">The name of the service's table that has the row.</param>
internal readonly record struct ExportedEntry(string Service, Row Entry)
{
    /// <summary>The table whose values are in the <see cref="StoredForm"/>, and in an export are JSON.</summary>
    public const string GrainsTable = DerivedListings.Table;

    /// <summary>Begins the keys of the grains' failed work, which the console reports.</summary>
    public const string FailedWorkPrefix = "~failed/";

    /// <summary>Begins the keys of the grains' call ids, which the console looks for in a backup.</summary>
    public const string CallIdPrefix = "~call/";

    /// <summary>Begins the keys that count the room of call ids. A key without a name has one, as long as it has such ids.</summary>
    public const string RoomPrefix = "~room/";

    /// <summary>The key of the line that names the silos' keys, so that their call ids can hold after an import.</summary>
    public const string SilosKey = "~silos";

    // A line has exactly one property of each group.
    private static readonly string[][] Groups =
    [
        ["service"],
        ["key", "keyBase64"],
        ["json", "value", "valueBase64"],
    ];
    private static readonly string[] Names = [.. Groups.SelectMany(static group => group), "version"];

    /// <summary>Takes the place of the list of clients, in the export of a cluster that has served every key.</summary>
    public static ExportedEntry AllClients { get; } = new($"{IClientList.ServiceName}/1", new("*"u8, 1, "true"u8));

    /// <summary>True for a parsed line without a version, which no export has written.</summary>
    public bool LacksVersion { get; private init; }

    /// <exception cref="InvalidDataException">The line is malformed, or the row is too large.</exception>
    public static ExportedEntry Parse(string line)
    {
        try
        {
            var json = JsonElement.Parse(line, new() { AllowDuplicateProperties = false });
            RequireProperties(json);
            var key = ReadBytes(json, "key");
            var service = json.GetProperty("service").GetString()!;
            var value = json.TryGetProperty("json", out var raw)
                ? JsonSerializer.SerializeToUtf8Bytes(raw)
                : ReadBytes(json, "value");
            if (service == GrainsTable && key is not [OrderedStore.HiddenMark, ..])
                value = StoredForm.FromExport(value);
            // A grain's value of up to ServiceState.MaxBytes is split into several rows, so it need not fit in one row.
            Row.RequireFit(key, value.Length <= ServiceState.MaxBytes ? [] : value);
            var version = 1L;
            if (
                json.TryGetProperty("version", out var given)
                && !(given.TryGetInt64(out version) && version is >= 0 and <= WireLimits.MaxNumber)
            )
                throw new FormatException($"'version' must be a whole number from 0 to {WireLimits.MaxNumber}.");
            return new(service, new(key, version, value)) { LacksVersion = given.ValueKind == JsonValueKind.Undefined };
        }
        catch (Exception problem)
            when (problem is JsonException or InvalidOperationException or FormatException or ArgumentException)
        {
            throw new InvalidDataException(
                $"It needs a service, a key, and json or a value, and may have a version. {problem.Message}",
                problem
            );
        }
    }

    public void WriteTo(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteString("service", Service);
        WriteBytes(json, "key", Entry.KeySpan);
        json.WriteNumber("version", Entry.Version);
        // The values of the key-value store are bytes, even if they look like JSON.
        if (
            !Service.StartsWith(nameof(KeyValueStore), StringComparison.Ordinal)
            && TryParse(Service == GrainsTable ? StoredForm.TryToExport(Entry.Value) : Entry.Value.Span) is { } value
        )
        {
            json.WritePropertyName("json");
            value.WriteTo(json);
        }
        else
        {
            WriteBytes(json, "value", Entry.Value.Span);
        }

        json.WriteEndObject();
    }

    private static void RequireProperties(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Object)
            throw new FormatException("Each line must be one JSON object.");
        foreach (var property in json.EnumerateObject())
        {
            var name = property.Name;
            if (!Names.Contains(name))
                throw new FormatException($"'{name}' is none of these.{Spelling.Question(name, Names)}");
            var kind = name == "version" ? JsonValueKind.Number : JsonValueKind.String;
            if (name != "json" && property.Value.ValueKind != kind)
                throw new FormatException($"'{name}' must be a {(name == "version" ? "number" : "string")}.");
        }

        foreach (var group in Groups)
        {
            if (Array.FindAll(group, name => json.TryGetProperty(name, out _)) is { Length: not 1 } found)
                throw new FormatException(
                    found is []
                        ? $"It lacks '{string.Join("' or '", group)}'."
                        : $"It has both '{found[0]}' and '{found[1]}'."
                );
        }
    }

    private static byte[] ReadBytes(JsonElement json, string name) =>
        !json.TryGetProperty(name + "Base64", out var base64)
            ? Encoding.UTF8.GetBytes(json.GetProperty(name).GetString()!)
        : base64.TryGetBytesFromBase64(out var bytes) ? bytes
        : throw new FormatException($"'{name}Base64' is not Base64.");

    private static void WriteBytes(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
            json.WriteString(name, bytes);
        else
            json.WriteBase64String(name + "Base64", bytes);
    }

    private static JsonElement? TryParse(ReadOnlySpan<byte> bytes)
    {
        try
        {
            return Utf8.IsValid(bytes) ? JsonElement.Parse(bytes) : null;
        }
        catch (JsonException)
        {
            return null; // a service's values need not be JSON
        }
    }
}
