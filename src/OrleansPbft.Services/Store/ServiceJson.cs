using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Services;

/// <summary>How services and grains write JSON: strictly, so that every replica reads the same or refuses it.</summary>
internal static class ServiceJson
{
    /// <summary>For commands, arguments and results.</summary>
    public static JsonSerializerOptions Messages { get; } = Create(new());

    /// <summary>
    /// For the state. It leaves out computed properties, so everything that is stored is data, and the next version may
    /// compute them otherwise.
    /// </summary>
    public static JsonSerializerOptions Stored { get; } = Create(new() { Modifiers = { RemoveComputed } });

    /// <summary>For single numbers and dates in the values of grains, which may also be infinite or NaN.</summary>
    public static JsonSerializerOptions Scalars { get; } =
        new(Messages) { NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals };

    private static JsonSerializerOptions Create(DefaultJsonTypeInfoResolver resolver)
    {
        var options = new JsonSerializerOptions(JsonSerializerDefaults.Web)
        {
            AllowDuplicateProperties = false,
            Converters = { new JsonStringEnumConverter(), new OffsetRequired() },
            MaxDepth = LimitedJson.MaxDepth,
            NumberHandling = JsonNumberHandling.Strict,
            PropertyNameCaseInsensitive = false,
            RespectNullableAnnotations = true,
            RespectRequiredConstructorParameters = true,
            TypeInfoResolver = resolver,
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            WriteIndented = false,
        };
        options.MakeReadOnly();
        return options;
    }

    private static void RemoveComputed(JsonTypeInfo type)
    {
        if (type.Kind != JsonTypeInfoKind.Object)
            return;
        foreach (var property in type.Properties.ToArray())
        {
            var isFilledInPlace =
                (property.ObjectCreationHandling ?? type.PreferredPropertyObjectCreationHandling)
                == JsonObjectCreationHandling.Populate;
            if (property is { Set: null, AssociatedParameter: null } && !isFilledInPlace)
                type.Properties.Remove(property);
        }
    }
}
