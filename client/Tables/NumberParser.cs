using System.Globalization;
using System.Numerics;
using System.Text.RegularExpressions;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Converts the numbers of one file to JSON. It rounds no integer and no decimal, and guesses nothing.</summary>
/// <param name="hasDecimalComma">Null if the user has not chosen.</param>
/// <param name="separator">The separator of the file's cells.</param>
internal sealed partial class NumberParser(bool? hasDecimalComma, char separator)
{
    private const string Choice = "Give --decimal point or --decimal comma.";

    // Programs that separate cells with commas write decimal points. So there 1.500 is 1.5, unless the file also has 2,5.
    private bool _hasSeenComma;
    private bool _hasAssumedPoint;

    /// <param name="type">The name of the type in a schema.</param>
    /// <exception cref="FormatException">The message continues a sentence that begins with the cell.</exception>
    public string Parse(string text, string type)
    {
        var isFloat = type is "single" or "double";
        if (isFloat && text is "NaN" or "Infinity" or "-Infinity")
            return text;
        var isInteger = !isFloat && type is not "decimal";
        var number = IsPlain(text) ? text : Choose(text.Replace('−', '-'), isInteger);
        // A spreadsheet writes 123456789012 as 1.23457E+11.
        if (
            !isFloat
            && number.Contains('E', StringComparison.Ordinal)
            && !number.Contains("E-", StringComparison.Ordinal)
        )
            throw new FormatException(
                "has an exponent, and may have lost digits. Save the number with all its digits."
            );
        if (
            isInteger
            && number.Contains('.', StringComparison.Ordinal)
            && !number.Contains('E', StringComparison.Ordinal)
        )
            number = number.TrimEnd('0').TrimEnd('.');
        return Fits(number, type) ? number
            : isInteger && number.AsSpan().ContainsAny('.', 'E') ? throw new FormatException("is not a whole number.")
            : throw new FormatException($"is too large or too precise for the type {type}, or has the wrong sign.");
    }

    private static bool IsPlain(string text) =>
        text is [not '0', ..] && !text.AsSpan().ContainsAnyExceptInRange('0', '9');

    /// <summary>Returns the number as JSON; null if it is none with this decimal sign.</summary>
    private static string? Read(string text, char decimalSign)
    {
        if (Grammar().Match(text) is not { Success: true, Groups: var parts })
            return null;

        // The grammar takes the only sign of 1,500 for a separator of thousands.
        var (whole, group, point, fraction) = (
            parts["whole"].Value,
            parts["group"].Value,
            parts["point"].Value,
            parts["fraction"].Value
        );
        if (group == $"{decimalSign}" && point is "" && whole.Split(decimalSign) is [var before, var after])
            (whole, group, point, fraction) = (before, "", group, after);
        if (group == $"{decimalSign}" || (point is not "" && point != $"{decimalSign}") || whole + fraction is "")
            return null;
        var digits = string.Concat(whole.Where(char.IsAsciiDigit)).TrimStart('0').PadLeft(1, '0');
        return $"{(text[0] == '-' ? "-" : "")}{digits}{(fraction is "" ? "" : $".{fraction}")}{parts["exponent"].Value.ToUpperInvariant()}";
    }

    private static bool Fits(string number, string type) =>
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

    private static bool Is<T>(string number)
        where T : IBinaryInteger<T> =>
        T.TryParse(number, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _);

    private static string DigitsOf(string number) =>
        string.Concat(number.Split('E')[0].Where(char.IsAsciiDigit)).Trim('0');

    [GeneratedRegex(
        @"^[+-]?(?<whole>[1-9][0-9]{0,2}(?<group>[.,'’ \u00A0\u202F])[0-9]{3}(\k<group>[0-9]{3})*|[0-9]*)((?<point>[.,])(?<fraction>[0-9]*))?(?<exponent>[eE][+-]?[0-9]{1,4})?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Grammar();

    private string Choose(string text, bool isInteger)
    {
        if (hasDecimalComma is { } comma)
            return Read(text, comma ? ',' : '.')
                ?? throw new FormatException(
                    $"is not a number with a decimal {(comma ? "comma" : "point")}, and without a currency or brackets."
                );
        var (withPoint, withComma) = (Read(text, '.'), text.AsSpan().ContainsAny('.', ',') ? Read(text, ',') : null);
        if (withPoint is not null && withComma is not null)
        {
            if (separator != ',' || isInteger || _hasSeenComma || text.Contains(',', StringComparison.Ordinal))
                throw new FormatException($"may mean {withPoint} or {withComma}. {Choice}");
            _hasAssumedPoint = true;
        }
        else if (withComma is not null)
        {
            _hasSeenComma = true;
            if (_hasAssumedPoint)
                throw new FormatException(
                    $"has a decimal comma, so an earlier number such as 1.500 is ambiguous. {Choice}"
                );
        }

        return withPoint ?? withComma ?? throw new FormatException("is not a number.");
    }
}
