namespace OrleansPbft.Server;

/// <summary>
/// Reads a section of the configuration into options, and reports every unknown key and every value of the wrong type.
/// </summary>
/// <remarks>The binder of .NET ignores a misspelt key, and stops at the first value that it cannot read.</remarks>
internal static class StrictConfiguration
{
    /// <summary>Reads an appsettings.json. A missing file has no settings.</summary>
    /// <exception cref="Microsoft.Extensions.Options.OptionsValidationException">The file is malformed.</exception>
    public static IConfigurationRoot Load(string path)
    {
        try
        {
            return UserSettings.Load(path, JsonConfigurationExtensions.AddJsonStream);
        }
        catch (InvalidDataException wrong)
        {
            throw PbftOptions.Invalid([wrong.Message]);
        }
    }

    /// <summary>
    /// Sets the properties of <paramref name="target"/> that the section names. The others keep their values. An empty
    /// value counts as absent.
    /// </summary>
    /// <param name="target">
    /// An options object with public properties. A property whose type is a class, other than string, is read from a
    /// subsection.
    /// </param>
    /// <param name="foreignSections">Sections under this one that other classes read.</param>
    public static void Bind(
        IConfiguration configuration,
        string section,
        object target,
        ICollection<string> problems,
        params ReadOnlySpan<string> foreignSections
    )
    {
        foreach (var child in configuration.GetSection(section).GetChildren())
        {
            if (foreignSections.Contains(child.Key, StringComparer.OrdinalIgnoreCase))
                continue;
            var (owner, property) = SettingsOf(target)
                .FirstOrDefault(setting =>
                    string.Equals(setting.Property.Name, child.Key, StringComparison.OrdinalIgnoreCase)
                );
            if (property is null)
            {
                problems.Add($"{child.Path} is not a setting. {Suggest(target, child.Key)}");
            }
            else if (IsSection(property.PropertyType))
            {
                if (child.Value is { Length: > 0 })
                    problems.Add($"{child.Path} is a section, not a value.");
                Bind(configuration, child.Path, property.GetValue(owner)!, problems);
            }
            else if (child.Value is null)
            {
                problems.Add($"{child.Path} must be {Describe(property.PropertyType)}, not a section.");
            }
            else if (UserSettings.ValueOf(configuration, child.Path) is { } text)
            {
                if (Convert(text, property.PropertyType) is { } value)
                    property.SetValue(owner, value);
                else
                    problems.Add($"{child.Path} ('{text}') must be {Describe(property.PropertyType)}.");
            }
        }
    }

    /// <summary>Lists the keys that <see cref="Bind"/> accepts, such as <c>Telemetry:Console</c>.</summary>
    public static IEnumerable<string> KeysOf(object target) =>
        SettingsOf(target)
            .SelectMany(static setting =>
                IsSection(setting.Property.PropertyType)
                    ? KeysOf(setting.Property.GetValue(setting.Owner)!).Select(key => $"{setting.Property.Name}:{key}")
                    : [setting.Property.Name]
            );

    /// <summary>Lists the properties that a section can name.</summary>
    /// <remarks>
    /// A property of type <see cref="ProtocolOptions"/> gets no subsection: its settings are keys of the parent
    /// section, as in <c>Pbft:CheckpointInterval</c>. Its cluster size is left out, because that comes from
    /// <c>Pbft:Replicas</c>. A list is left out too, because a <see cref="SettingAttribute"/> marks its text.
    /// </remarks>
    private static IEnumerable<(object Owner, PropertyInfo Property)> SettingsOf(object target) =>
        target
            .GetType()
            .GetProperties(BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance)
            .Where(static property => property.GetMethod!.IsPublic || property.IsDefined(typeof(SettingAttribute)))
            .Where(static property => !property.IsDefined(typeof(CodeOnlyAttribute)))
            .Where(static property =>
                property.PropertyType != typeof(ClusterSize) && !property.PropertyType.IsInterface
            )
            .SelectMany(property =>
                property.PropertyType == typeof(ProtocolOptions)
                    ? SettingsOf(property.GetValue(target)!)
                    : [(Owner: target, Property: property)]
            )
            .DistinctBy(static setting => setting.Property.Name);

    private static bool IsSection(Type type) => type.IsClass && type != typeof(string);

    /// <returns>Null if the text is no value of the type.</returns>
    private static object? Convert(string text, Type type)
    {
        if (type == typeof(TimeSpan))
            return Duration.TryParse(text, out var duration) ? duration : null;
        try
        {
            return TypeDescriptor.GetConverter(type).ConvertFromInvariantString(text);
        }
        catch (Exception refusal)
            when (refusal is ArgumentException or FormatException or OverflowException or NotSupportedException)
        {
            return null; // type converters have no Try method, and the exception's type depends on the converter
        }
    }

    private static string Describe(Type type) =>
        type == typeof(int) ? "a whole number"
        : type == typeof(double) ? "a number"
        : type == typeof(bool) ? "true or false"
        : type == typeof(TimeSpan) ? "a time as hours:minutes:seconds, such as 00:00:30, or 1.00:00:00 for a day"
        : "a string";

    private static string Suggest(object target, string key)
    {
        var near = Spelling.Nearest(key, KeysOf(target))
            ?? KeysOf(target)
                .FirstOrDefault(name =>
                    name.StartsWith(key, StringComparison.OrdinalIgnoreCase)
                    || key.StartsWith(name, StringComparison.OrdinalIgnoreCase)
                );
        return near is null ? "Remove it, or look up its name in 'pbft docs options'." : $"Did you mean {near}?";
    }
}

/// <summary>Marks an internal property that <see cref="StrictConfiguration"/> binds like a public one.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class SettingAttribute : Attribute;

/// <summary>Marks a public property that <see cref="StrictConfiguration"/> does not bind.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class CodeOnlyAttribute : Attribute;
