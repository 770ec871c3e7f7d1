using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Converts the numbers of one column to JSON. It rounds no integer and no decimal, and guesses nothing.</summary>
internal sealed partial class NumberParser(TableFormat format, ColumnForm form)
{
    private const int SpreadsheetDigits = 15;
    private const string Point = "a decimal point";
    private const string Comma = "a decimal comma";

    private static readonly SearchValues<char> Digits = SearchValues.Create("0123456789.,-");

    /// <summary>True if a spreadsheet may have rounded a number of JSON, or has shown less than it stores.</summary>
    public static bool HasTooManyDigits(string number) =>
        SchemaType.DigitsOf(number).Length > SpreadsheetDigits
        || number.Split('.', 'E')[0].TrimStart('-', '0').Length > SpreadsheetDigits;

    /// <summary>True if a spreadsheet holds a number of JSON exactly. A long integer could not be told from a rounded one.</summary>
    public static bool FitsSpreadsheet(string number) =>
        number is "0"
        || (
            number is not ['0', not '.', ..]
            && !HasTooManyDigits(number)
            && Math.Abs(double.Parse(number, CultureInfo.InvariantCulture)) is > 1e-300 and < 1e15
        )
        || (number is ['0', '.', ..] && SchemaType.DigitsOf(number) is "");

    /// <param name="isTyped">True for a workbook's number, which has a decimal point in every language.</param>
    /// <param name="type">The name of the type in a schema.</param>
    /// <exception cref="FormatException">The message continues a sentence that begins with the cell.</exception>
    public string Parse(string text, string type, bool isTyped = false)
    {
        var isFloat = type is "single" or "double";
        if (isFloat && text is "NaN" or "Infinity" or "-Infinity")
            return text;
        var isInteger = !isFloat && type is not "decimal";
        var number =
            IsPlain(text) && format.IsPercentFraction != false ? text : ReadWithSigns(text.Replace('−', '-'), isTyped);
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
        return SchemaType.Fits(number, type) ? number
            : isInteger && number.AsSpan().ContainsAny('.', 'E') ? throw new FormatException("is not a whole number.")
            : throw new FormatException($"is too large or too precise for the type {type}, or has the wrong sign.");
    }

    private static bool IsPlain(string text) =>
        text.AsSpan(text is ['-', ..] ? 1 : 0) is [not '0', ..] digits && !digits.ContainsAnyExceptInRange('0', '9');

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

    [GeneratedRegex(
        @"^[+-]?(?<whole>[1-9][0-9]{0,2}(?<group>[.,'’ \u00A0\u202F])[0-9]{3}(\k<group>[0-9]{3})*|[0-9]*)((?<point>[.,])(?<fraction>[0-9]*))?(?<exponent>[eE][+-]?[0-9]{1,4})?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Grammar();

    /// <summary>Splits a cell into its digits, and the signs that a spreadsheet shows around them. The dot of Rs.500 is no decimal point.</summary>
    [GeneratedRegex(
        @"^(?<open>\()?(?<sign>[+-])?(?<unit>([^0-9.,+()-]|(?<=\p{L})\.)*)(?(open)|(?<open>\()?)(?<number>[+-]?[0-9.,](.*[0-9.,])?)(?<unit>[^0-9()+-]*)(?(open)\))(?<unit>[^0-9()+-]*)\z",
        RegexOptions.ExplicitCapture | RegexOptions.Singleline
    )]
    private static partial Regex Signs();

    private string ReadWithSigns(string text, bool isTyped)
    {
        var unit = "";
        if (text.AsSpan().ContainsAnyExcept(Digits))
        {
            if (Signs().Match(text) is not { Success: true, Groups: var parts })
                throw new FormatException("is not a number.");
            unit = string.Concat(parts["unit"].Captures.Select(static part => part.Value)).Trim();
            text = $"{(parts["open"].Success ? "-" : "")}{parts["sign"]}{parts["number"]}";
        }

        var number = isTyped ? Read(text, '.') ?? throw new FormatException("is not a number.") : Choose(text);
        if (format.IsPercentFraction == false)
            form.Prove(
                unit is "%" ? "percentages as numbers" : "no percent sign",
                "Write all alike, or give --percent fraction."
            );
        if (unit is "%" && format.IsPercentFraction != false)
        {
            form.NoteOption("percentages as fractions");
            return format.IsPercentFraction is null
                    ? throw new FormatException(
                        "is a percentage. Give --percent fraction if 12% is 0.12, or --percent number if it is 12."
                    )
                : number.Contains('E', StringComparison.Ordinal)
                    ? throw new FormatException("is a percentage with an exponent.")
                : $"{number}E-2";
        }

        if (unit is "" or "%")
            return number;
        if (!format.Currencies.Contains(unit))
            throw new FormatException(
                $"is not a number. If {ErrorText.Abridge(unit, 20)} is its currency, give --currency '{ErrorText.Abridge(unit, 20)}'."
            );
        form.Prove($"the currency {unit}", "Convert the amounts, or load each currency from a file of its own.");
        return number;
    }

    private string Choose(string text)
    {
        if (format.HasDecimalComma is { } comma)
        {
            form.NoteOption(comma ? Comma : Point);
            return Read(text, comma ? ',' : '.')
                ?? throw new FormatException($"is not a number with {(comma ? Comma : Point)}.");
        }

        var withPoint = Read(text, '.');
        var withComma = text.AsSpan().ContainsAny('.', ',') ? Read(text, ',') : withPoint;
        return form.Choose((Point, withPoint), (Comma, withComma), "Give --decimal point or --decimal comma.")
            ?? throw new FormatException("is not a number.");
    }
}
