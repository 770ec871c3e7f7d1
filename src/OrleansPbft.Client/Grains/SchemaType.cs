using System.Numerics;

namespace OrleansPbft.Client;

/// <summary>A type in a schema, such as <c>list&lt;Order&gt;</c> or <c>int64?</c>.</summary>
/// <param name="Name">In lower case for a built-in type. Otherwise the key of a class or an enum in the schema.</param>
internal sealed record SchemaType(string Name, string[] Arguments, bool IsNullable)
{
    /// <summary>The name of a sealed value. Only the schema of a call gives it an argument.</summary>
    public const string Sealed = "sealed";

    /// <summary>For each type of number, the narrowest types that have all its values.</summary>
    private static readonly Dictionary<string, string[]> Wider = new(StringComparer.Ordinal)
    {
        ["sbyte"] = ["int16"],
        ["byte"] = ["int16", "uint16"],
        ["int16"] = ["int32", "single"],
        ["uint16"] = ["int32", "uint32", "single"],
        ["int32"] = ["int64", "double"],
        ["uint32"] = ["int64", "uint64", "double"],
        ["int64"] = ["int128", "decimal"],
        ["uint64"] = ["int128", "uint128", "decimal"],
        ["int128"] = ["biginteger"],
        ["uint128"] = ["biginteger"],
        ["biginteger"] = [],
        ["single"] = ["double"],
        ["double"] = [],
        ["decimal"] = [],
    };

    public bool IsNumber => Wider.ContainsKey(Name);

    public static IEnumerable<string> NamesIn(string? text) => text?.Split('<', '>', ',', '?') ?? [];

    public static SchemaType Parse(string text)
    {
        List<string> parts = [];
        var (start, depth) = (0, 0);
        for (var i = 0; i < text.Length; i++)
        {
            depth += text[i] == '<' ? 1 : 0;
            if (depth == 1 && text[i] is '<' or ',' or '>')
            {
                parts.Add(text[start..i]);
                start = i + 1;
            }

            depth -= text[i] == '>' ? 1 : 0;
        }

        return new(parts.FirstOrDefault(text.TrimEnd('?')), [.. parts.Skip(1)], text.EndsWith('?'));
    }

    /// <summary>True if another built-in type reads all values of this type as the same, given that its arguments do.</summary>
    public bool FitsInto(SchemaType other) =>
        Arguments.Length == other.Arguments.Length
        && ((Name, other.Name) is ("char", "string") or ("set", "list") || Widens(Name, other.Name));

    /// <summary>True if a type holds a number of JSON, whose exponent has a capital E. Only floating point may round.</summary>
    public static bool Fits(string number, string type) =>
        type switch
        {
            "sbyte" => Is<sbyte>(number),
            "byte" => Is<byte>(number),
            "int16" => Is<short>(number),
            "uint16" => Is<ushort>(number),
            "int32" => Is<int>(number),
            "uint32" => Is<uint>(number),
            "int64" => Is<long>(number),
            "uint64" => Is<ulong>(number),
            "int128" => Is<Int128>(number),
            "uint128" => Is<UInt128>(number),
            "biginteger" => !number.AsSpan().ContainsAny('.', 'E'),
            "single" => float.IsFinite(float.Parse(number, CultureInfo.InvariantCulture)),
            "double" => double.IsFinite(double.Parse(number, CultureInfo.InvariantCulture)),
            _ => decimal.TryParse(number, NumberStyles.Float, CultureInfo.InvariantCulture, out var exact)
                && DigitsOf(exact.ToString(CultureInfo.InvariantCulture)) == DigitsOf(number),
        };

    public static string DigitsOf(string number) =>
        string.Concat(number.Split('E')[0].Where(char.IsAsciiDigit)).Trim('0');

    private static bool Is<T>(string number)
        where T : IBinaryInteger<T> =>
        T.TryParse(number, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _);

    private static bool Widens(string from, string to) =>
        from == to || Wider.GetValueOrDefault(from, []).Any(wider => Widens(wider, to));
}
